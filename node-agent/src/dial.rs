//! Opens a TCP connection as a container would: from its network namespace, with its hosts file and its name servers. The task's
//! security groups therefore apply. This needs root, so it usually runs in the network helper.

use std::fs::File;
use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use hickory_proto::op::{Message, MessageType, OpCode, Query};
use hickory_proto::rr::{Name, RData, RecordType};
use rustix::fs::OFlags;

use crate::helper::Process;
use crate::namespace::within;

/// The time for resolving and connecting. It is shorter than the agent's wait for its helper.
const DIAL_MAX: Duration = Duration::from_secs(8);
/// The wait for one name server or one address, after which the next one is tried.
const ATTEMPT_MAX: Duration = Duration::from_secs(4);
/// Bytes that are read of a container's file.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Bytes that are read of a DNS response.
const RESPONSE_BYTES_MAX: usize = 4_096;
const DNS_PORT: u16 = 53;

pub(crate) async fn dial(process: &Process, host: String, port: u16) -> io::Result<TcpStream> {
    let pid = process.pid;
    within(&process.container, pid, move || {
        let deadline = Instant::now() + DIAL_MAX;
        let mut result = Err(io::Error::other("the task can't resolve this name"));
        for address in resolve(pid, &host, deadline)? {
            if is_of_the_machine(address) {
                return Err(io::Error::other("sessions can't reach the machine's metadata services"));
            }
            result = TcpStream::connect_timeout(&SocketAddr::new(address, port), time_left(deadline)?);
            if result.is_ok() {
                break;
            }
        }
        result
    })
    .await
}

/// Like AWS's agent, this one doesn't forward to the services that EC2 offers to an instance.
fn is_of_the_machine(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => matches!(address.octets(), [169, 254, 169, _]),
        IpAddr::V6(address) => matches!(address.segments(), [0xfd00, 0xec2, ..]),
    }
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.checked_duration_since(Instant::now()).ok_or(io::ErrorKind::TimedOut)?;
    Ok(left.min(ATTEMPT_MAX))
}

fn resolve(pid: i64, host: &str, deadline: Instant) -> io::Result<Vec<IpAddr>> {
    if let Ok(address) = host.parse() {
        return Ok(vec![address]);
    }
    let listed = in_hosts_file(&read_file(pid, "etc/hosts")?, host);
    if !listed.is_empty() {
        return Ok(listed);
    }
    let settings = read_file(pid, "etc/resolv.conf")?;
    let servers = settings.lines().filter_map(|line| line.strip_prefix("nameserver")?.trim().parse::<Ipv4Addr>().ok());
    let mut result = Ok(Vec::new());
    for server in servers {
        result = ask_name_server(server, host, time_left(deadline)?);
        if result.is_ok() {
            break;
        }
    }
    result
}

/// The container controls its files, so a link must not lead out of its root, and a pipe must not block.
fn read_file(pid: i64, path: &str) -> io::Result<String> {
    let root = File::open(format!("/proc/{pid}/root"))?;
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = crate::kernel::open_in_root(&root, path, flags)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other(format!("/{path} isn't a regular file")));
    }
    io::read_to_string(file.take(FILE_BYTES_MAX))
}

fn in_hosts_file(text: &str, host: &str) -> Vec<IpAddr> {
    let address = |line: &str| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address: IpAddr = words.next()?.parse().ok()?;
        words.any(|name| name.eq_ignore_ascii_case(host)).then_some(address)
    };
    text.lines().filter_map(address).collect()
}

fn ask_name_server(server: Ipv4Addr, host: &str, timeout: Duration) -> io::Result<Vec<IpAddr>> {
    let mut id = [0; 2];
    getrandom::fill(&mut id).map_err(|error| io::Error::other(error.to_string()))?;
    let mut query = Message::new(u16::from_be_bytes(id), MessageType::Query, OpCode::Query);
    query.metadata.recursion_desired = true;
    query.add_query(Query::query(Name::from_ascii(host).map_err(io::Error::other)?, RecordType::A));
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect((server, DNS_PORT))?;
    socket.set_read_timeout(Some(timeout))?;
    socket.send(&query.to_vec().map_err(io::Error::other)?)?;
    let mut bytes = [0; RESPONSE_BYTES_MAX];
    let length = socket.recv(&mut bytes)?;
    let response = Message::from_vec(&bytes[..length]).map_err(io::Error::other)?;
    if response.metadata.id != query.metadata.id {
        return Err(io::Error::other("the name server has answered another query"));
    }
    let addresses = response.answers.iter().filter_map(|record| match &record.data {
        RData::A(address) => Some(IpAddr::V4(address.0)),
        _ => None,
    });
    Ok(addresses.collect())
}

#[cfg(test)]
mod tests {
    use super::{IpAddr, in_hosts_file, is_of_the_machine};

    #[test]
    fn a_hosts_file_has_aliases_and_comments() {
        let text = "10.0.0.1\tdb.internal DB\n10.0.0.2 cache # db\nbroken db\n\n10.0.0.3 db\n";
        assert_eq!(in_hosts_file(text, "db"), [IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 3])]);
    }

    #[test]
    fn the_machines_services_are_recognized_in_every_notation() {
        for (address, expected) in
            [("169.254.169.1", true), ("::ffff:169.254.169.1", true), ("fd00:ec2::1", true), ("10.0.0.1", false)]
        {
            assert_eq!(is_of_the_machine(address.parse().unwrap()), expected, "{address}");
        }
    }
}
