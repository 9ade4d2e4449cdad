//! Network fault injection, with one network namespace per server on a bridge.

use crate::support::harness::ServerSpec;
use std::{
    process::{self, Command, Stdio},
    sync::atomic::{AtomicU8, Ordering},
};
use test_requirements::skip;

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
const DROP_FILTER: &str = "4,32 0 0 4294963256,53 0 1 858993459,6 0 0 4294967295,6 0 0 2";

fn succeeds(program: &str, args: &[&str]) -> bool {
    let mut command = Command::new(program);
    command.args(args).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

fn ip(args: &[&str]) -> bool {
    succeeds("ip", args)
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
        skip("root and iproute2");
        None
    }

    fn build(&self) -> bool {
        let bridge = &self.name;
        let created = ip(&["link", "add", bridge, "type", "bridge"])
            && ip(&["addr", "add", &format!("{}/24", self.address(254)), "dev", bridge])
            && ip(&["link", "set", bridge, "up"]);
        created
            && (0..self.hosts).all(|host| {
                let (namespace, outer) = (self.namespace(host), self.outer(host));
                let inside = |args: &[&str]| ip(&[&["-n", &namespace], args].concat());
                ip(&["netns", "add", &namespace])
                    && ip(&["link", "add", &outer, "type", "veth", "peer", "name", "eth0", "netns", &namespace])
                    && ip(&["link", "set", &outer, "master", bridge, "up"])
                    && inside(&["addr", "add", &format!("{}/24", self.address(host)), "dev", "eth0"])
                    && inside(&["link", "set", "eth0", "up"])
                    && inside(&["link", "set", "lo", "up"])
            })
    }

    /// Returns one server spec per host.
    pub fn specs(&self) -> Vec<ServerSpec> {
        let spec = |host| ServerSpec {
            address: format!("{}:{PORT}", self.address(host)),
            prefix: ["ip", "netns", "exec", &self.namespace(host)].map(str::to_owned).to_vec(),
            ..ServerSpec::default()
        };
        (0..self.hosts).map(spec).collect()
    }

    /// Returns whether the fault was applied. Not every kernel supports slow or lossy links.
    pub fn cut(&self, cut: Cut) -> bool {
        let is_cut = self.change(cut, true);
        assert!(is_cut || matches!(cut, Cut::Slow(_) | Cut::Lossy(_)), "{cut:?}");
        if !is_cut {
            skip("traffic shaping with tc");
        }
        is_cut
    }

    pub fn restore(&self, cut: Cut) {
        assert!(self.change(cut, false), "{cut:?}");
    }

    fn change(&self, cut: Cut, broken: bool) -> bool {
        match cut {
            Cut::Host(host) => ip(&["link", "set", &self.outer(host), if broken { "down" } else { "up" }]),
            Cut::OneWay(from, to) => {
                let route = format!("{}/32", self.address(to));
                ip(&["-n", &self.namespace(from), "route", if broken { "add" } else { "del" }, "blackhole", &route])
            }
            Cut::Slow(host) => {
                let outer = self.outer(host);
                let limit = ["root", "tbf", "rate", "2mbit", "burst", "32kbit", "latency", "400ms"];
                let args = if broken {
                    [&["qdisc", "add", "dev", outer.as_str()][..], &limit].concat()
                } else {
                    vec!["qdisc", "del", "dev", outer.as_str(), "root"]
                };
                succeeds("tc", &args)
            }
            Cut::Lossy(host) => {
                let outer = self.outer(host);
                let queue = |action| succeeds("tc", &["qdisc", action, "dev", &outer, "clsact"]);
                let lose = |direction| {
                    let args =
                        ["filter", "add", "dev", &outer, direction, "bpf", "direct-action", "bytecode", DROP_FILTER];
                    succeeds("tc", &args)
                };
                if broken { queue("add") && lose("ingress") && lose("egress") } else { queue("del") }
            }
        }
    }

    fn address(&self, host: usize) -> String {
        format!("10.77.{}.{}", self.subnet, if host == 254 { 254 } else { host + 1 })
    }

    fn namespace(&self, host: usize) -> String {
        format!("{}h{host}", self.name)
    }

    fn outer(&self, host: usize) -> String {
        format!("{}v{host}", self.name)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for host in 0..self.hosts {
            ip(&["netns", "del", &self.namespace(host)]);
        }
        ip(&["link", "del", &self.name]);
    }
}
