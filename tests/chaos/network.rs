//! Network fault injection, with one network namespace per server on a bridge.

use crate::harness::Place;
use std::{
    process::{self, Command, Stdio},
    sync::atomic::{AtomicU8, Ordering},
};

const PORT: u16 = 7400;

/// A set of hosts with one server each.
pub struct Network {
    name: String,
    subnet: u8,
    hosts: usize,
}

#[derive(Debug, Clone, Copy)]
pub enum Cut {
    /// The host is isolated.
    Host(usize),
    /// Packets from the first host to the second are dropped. The reverse direction works.
    OneWay(usize, usize),
    /// The host's link is limited to about 2 Mbit/s.
    Slow(usize),
    /// One in five packets from and to the host is lost.
    Lossy(usize),
}

/// BPF bytecode for `tc`: drops a packet if a random 32-bit number is in the lowest fifth of its range.
const LOSE: &str = "4,32 0 0 4294963256,53 0 1 858993459,6 0 0 4294967295,6 0 0 2";

fn done(program: &str, words: &[&str]) -> bool {
    let mut command = Command::new(program);
    command.args(words).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

fn ip(words: &[&str]) -> bool {
    done("ip", words)
}

impl Network {
    /// Returns `None` if network namespaces are unavailable.
    pub fn new(hosts: usize) -> Option<Self> {
        static SUBNET: AtomicU8 = AtomicU8::new(0);
        let subnet = process::id() as u8 ^ SUBNET.fetch_add(1, Ordering::Relaxed);
        let network = Self { name: format!("mt{}x{subnet}", process::id() % 10_000), subnet, hosts };
        if network.build() {
            return Some(network);
        }
        eprintln!("skipped: network namespaces need root and iproute2");
        None
    }

    fn build(&self) -> bool {
        let bridge = &self.name;
        let made = ip(&["link", "add", bridge, "type", "bridge"])
            && ip(&["addr", "add", &format!("{}/24", self.address(254)), "dev", bridge])
            && ip(&["link", "set", bridge, "up"]);
        made && (0..self.hosts).all(|host| {
            let (space, outer) = (self.space(host), self.outer(host));
            let inside = |words: &[&str]| ip(&[&["-n", &space], words].concat());
            ip(&["netns", "add", &space])
                && ip(&["link", "add", &outer, "type", "veth", "peer", "name", "eth0", "netns", &space])
                && ip(&["link", "set", &outer, "master", bridge, "up"])
                && inside(&["addr", "add", &format!("{}/24", self.address(host)), "dev", "eth0"])
                && inside(&["link", "set", "eth0", "up"])
                && inside(&["link", "set", "lo", "up"])
        })
    }

    /// Returns one server spec per host.
    pub fn places(&self) -> Vec<Place> {
        let place = |host| Place {
            address: format!("{}:{PORT}", self.address(host)),
            prefix: ["ip", "netns", "exec", &self.space(host)].map(str::to_owned).to_vec(),
            ..Place::default()
        };
        (0..self.hosts).map(place).collect()
    }

    /// Returns whether the fault was applied. Not every kernel supports slow or lossy links.
    pub fn cut(&self, cut: Cut) -> bool {
        let is_cut = self.change(cut, true);
        assert!(is_cut || matches!(cut, Cut::Slow(_) | Cut::Lossy(_)), "{cut:?}");
        if !is_cut {
            eprintln!("skipped, not supported by this kernel or tc: {cut:?}");
        }
        is_cut
    }

    pub fn mend(&self, cut: Cut) {
        assert!(self.change(cut, false), "{cut:?}");
    }

    fn change(&self, cut: Cut, broken: bool) -> bool {
        match cut {
            Cut::Host(host) => ip(&["link", "set", &self.outer(host), if broken { "down" } else { "up" }]),
            Cut::OneWay(from, to) => {
                let route = format!("{}/32", self.address(to));
                ip(&["-n", &self.space(from), "route", if broken { "add" } else { "del" }, "blackhole", &route])
            }
            Cut::Slow(host) => {
                let outer = self.outer(host);
                let limit = ["root", "tbf", "rate", "2mbit", "burst", "32kbit", "latency", "400ms"];
                let words = match broken {
                    true => [&["qdisc", "add", "dev", outer.as_str()][..], &limit].concat(),
                    false => vec!["qdisc", "del", "dev", outer.as_str(), "root"],
                };
                done("tc", &words)
            }
            Cut::Lossy(host) => {
                let outer = self.outer(host);
                let queue = |act| done("tc", &["qdisc", act, "dev", &outer, "clsact"]);
                let lose = |way| {
                    let words = ["filter", "add", "dev", &outer, way, "bpf", "direct-action", "bytecode", LOSE];
                    done("tc", &words)
                };
                match broken {
                    true => queue("add") && lose("ingress") && lose("egress"),
                    false => queue("del"),
                }
            }
        }
    }

    fn address(&self, host: usize) -> String {
        format!("10.77.{}.{}", self.subnet, if host == 254 { 254 } else { host + 1 })
    }

    fn space(&self, host: usize) -> String {
        format!("{}h{host}", self.name)
    }

    fn outer(&self, host: usize) -> String {
        format!("{}v{host}", self.name)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for host in 0..self.hosts {
            ip(&["netns", "del", &self.space(host)]);
        }
        ip(&["link", "del", &self.name]);
    }
}
