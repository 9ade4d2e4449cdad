//! The choices for a new server: from flags, from questions on the terminal, or from defaults.

use super::{SetupArgs, join::Invitation};
use anyhow::Context as _;
use microtome_client::transfer::failure::{Interrupted, WrongUsage};
use microtome_node::Config as NodeConfig;
use reqwest::Url;
use std::{
    fmt,
    io::{self, BufRead as _, IsTerminal as _, Read as _, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs as _},
    path::PathBuf,
    str::FromStr,
};

const DATA_DIR: &str = "/var/lib/microtome";
/// Longest line that is read from standard input, in bytes.
const LINE_LEN_MAX: u64 = 4 << 10;

pub(super) struct Answers {
    /// `None` for the first server.
    pub(super) invitation: Option<Invitation>,
    pub(super) address: Host,
    /// One for each disk, and at least one. The first also gets the coordinator.
    pub(super) data_dirs: Vec<PathBuf>,
}

/// A host name or an IP address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Host {
    Name(String),
    Ip(IpAddr),
}

impl Host {
    pub(super) fn of_node(node: &NodeConfig) -> anyhow::Result<Self> {
        let url = Url::parse(node.url.as_ref().unwrap_or(&format!("http://{}", node.listen)))?;
        Ok(url.host_str().unwrap_or_default().parse()?)
    }

    pub(crate) fn url(&self, port: u16) -> String {
        format!("http://{self}:{port}")
    }

    /// Whether only this machine can use it.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Self::Ip(address) => address.is_loopback(),
            Self::Name(name) => name == "localhost",
        }
    }

    /// The IP address to listen on: all interfaces, unless the host is meant to be local.
    pub(super) fn listen_address(&self) -> IpAddr {
        let resolves_to_ipv6 =
            |name: &str| (name, 0).to_socket_addrs().is_ok_and(|mut all| all.all(|one| one.is_ipv6()));
        match self {
            Self::Ip(address) if address.is_loopback() => *address,
            Self::Name(name) if name == "localhost" => Ipv4Addr::LOCALHOST.into(),
            Self::Ip(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            Self::Name(name) if resolves_to_ipv6(name) => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        }
    }
}

impl FromStr for Host {
    type Err = WrongUsage;

    fn from_str(text: &str) -> Result<Self, WrongUsage> {
        let is_label = |label: &str| {
            (1..64).contains(&label.len()) && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        let is_numeric = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        match text.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
            Ok(address) if !address.is_unspecified() => Ok(Self::Ip(address)),
            Err(_) if text.len() <= 253 && !is_numeric && text.split('.').all(is_label) => {
                Ok(Self::Name(text.to_ascii_lowercase()))
            }
            _ => Err(WrongUsage(format!(
                "'{}' is not an address of one machine: use a name or an IP address without a port, such as \
                 slides-1.lab.example",
                text.escape_debug()
            ))),
        }
    }
}

/// The form for URLs.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Ip(IpAddr::V4(address)) => address.fmt(f),
            Self::Ip(IpAddr::V6(address)) => write!(f, "[{address}]"),
        }
    }
}

pub(super) fn port_of(url: &str) -> Option<u16> {
    Url::parse(url).ok()?.port_or_known_default()
}

pub(super) fn collect(options: &SetupArgs, mut invitation: Option<Invitation>) -> anyhow::Result<Answers> {
    let is_interactive = io::stdin().is_terminal() && !crate::terminal::is_json();
    if !options.first && invitation.is_none() {
        if !is_interactive {
            return Err(WrongUsage("pass --first for a new cluster, or --join to join one".to_owned()).into());
        }
        let parse = |text: &str| (text != "first").then(|| text.parse()).transpose();
        invitation = ask("Paste a cluster's join command, or press Enter if this is the first server", "first", parse)?;
    }
    let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let address = match &options.address {
        Some(address) => address.parse()?,
        None if is_interactive => ask("Address at which users and servers reach this machine", &host_name, str::parse)?,
        None => host_name.parse()?,
    };
    let data_dirs = match options.data_dir.as_slice() {
        [] if is_interactive => ask_for_data_folders()?,
        [] => vec![DATA_DIR.into()],
        given => given.iter().map(|folder| data_folder(&folder.to_string_lossy())).collect::<Result<_, _>>()?,
    };
    Ok(Answers { invitation, address, data_dirs })
}

fn ask_for_data_folders() -> anyhow::Result<Vec<PathBuf>> {
    let mut folders = vec![ask("Data folder, on the fastest disk if there are several", DATA_DIR, data_folder)?];
    let parse = |text: &str| if text == "none" { Ok(None) } else { data_folder(text).map(Some) };
    while let Some(folder) = ask("Data folder on a further disk", "none", parse)? {
        folders.push(folder);
    }
    Ok(folders)
}

pub(super) fn data_folder(text: &str) -> Result<PathBuf, WrongUsage> {
    // These have a meaning in unit files, or stand for bytes that are not UTF-8.
    let is_plain = !text.contains(|c: char| c.is_control() || "\"\\\u{fffd}".contains(c));
    std::path::absolute(text).ok().filter(|_| is_plain).ok_or_else(|| {
        WrongUsage(format!(
            "'{}' cannot be a data folder: use a path without quotes or backslashes",
            text.escape_debug()
        ))
    })
}

/// Repeats a question until the answer is valid.
fn ask<T>(question: &str, default: &str, parse: impl Fn(&str) -> Result<T, WrongUsage>) -> anyhow::Result<T> {
    loop {
        write!(io::stderr(), "{question} [{default}]: ")?;
        let line = read_line()?.ok_or_else(|| Interrupted("setup was cancelled; nothing was changed".to_owned()))?;
        match parse(if line.is_empty() { default } else { &line }) {
            Ok(answer) => return Ok(answer),
            Err(error) => writeln!(io::stderr(), "{error}")?,
        }
    }
}

/// Reads a line from standard input and trims it. Returns `None` at the end of the input.
pub(super) fn read_line() -> anyhow::Result<Option<String>> {
    let mut line = String::new();
    let len = io::stdin().lock().take(LINE_LEN_MAX).read_line(&mut line).context("cannot read standard input")?;
    Ok((len > 0).then(|| line.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_name_or_an_ip_address_and_decides_where_to_listen() {
        for (text, in_url, listen) in [
            ("LocalHost", "localhost", "127.0.0.1"),
            ("127.0.0.2", "127.0.0.2", "127.0.0.2"),
            ("192.0.2.1", "192.0.2.1", "0.0.0.0"),
            ("2001:db8::1", "[2001:db8::1]", "::"),
            ("[::1]", "[::1]", "::1"),
        ] {
            let host: Host = text.parse().unwrap();
            assert_eq!((&*host.to_string(), &*host.listen_address().to_string()), (in_url, listen));
        }
        for text in ["", "0.0.0.0", "a:7400", "http://a", "a b", "a..b", "192.0.2", "a\"\n"] {
            assert!(text.parse::<Host>().is_err(), "{text}");
        }
    }
}
