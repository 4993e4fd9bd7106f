//! Confines the calling thread and its later children, by Landlock and seccomp.
//!
//! Landlock guards files from ABI 2 on, but TCP only from ABI 4 and Unix sockets only from ABI 9. Docker's socket gives root's rights,
//! so the repository's own code gets no connection at all, which seccomp enforces on every kernel.

use std::collections::BTreeMap;
use std::io;

use landlock::{
    ABI, Access as _, AccessFs, AccessNet, CompatLevel, Compatible as _, NetPort, Ruleset, RulesetAttr as _,
    RulesetCreated, RulesetCreatedAttr as _, RulesetError, RulesetStatus, Scope, path_beneath_rules,
};
use rustix::process::{DumpableBehavior, set_dumpable_behavior};
use rustix::thread::{CapabilitySet, CapabilitySets, capabilities, set_capabilities};
use seccompiler::SeccompCmpOp::{MaskedEq, Ne};
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch,
};

use super::{Access, Network};

/// Before it, no file can be moved to another folder.
const OLDEST: ABI = ABI::V2;
/// A kernel that lacks some of its rights enforces the others.
const NEWEST: ABI = ABI::V9;
/// On x86-64, a call with this bit in its number is the same call with smaller pointers.
const X32: i64 = 0x4000_0000;

/// A call is refused if any of its rules matches, or if it has none.
type Calls = BTreeMap<i64, Vec<SeccompRule>>;

pub(super) fn is_sufficient() -> bool {
    let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let has_landlock = ruleset.handle_access(AccessFs::from_all(OLDEST)).and_then(Ruleset::create).is_ok();
    has_landlock && TargetArch::try_from(std::env::consts::ARCH).is_ok()
}

fn with_ports(ruleset: RulesetCreated, ports: &[u16]) -> Result<RulesetCreated, RulesetError> {
    ruleset.add_rules(ports.iter().map(|port| Ok(NetPort::new(*port, AccessNet::ConnectTcp))))
}

fn enforce(mut ruleset: Ruleset, access: &Access) -> Result<RulesetStatus, RulesetError> {
    let mut ports: &[u16] = &[];
    if let Network::Ports(allowed) = &access.network {
        ruleset = ruleset.handle_access(AccessNet::ConnectTcp)?;
        ports = allowed;
    }
    let read = AccessFs::ReadFile | AccessFs::ReadDir;
    let write = AccessFs::from_all(NEWEST) & !(AccessFs::Execute | AccessFs::MakeChar | AccessFs::MakeBlock);
    let ruleset = with_ports(ruleset.handle_access(AccessFs::from_all(NEWEST))?.create()?, ports)?
        .add_rules(path_beneath_rules(&access.list, AccessFs::ReadDir))?
        .add_rules(path_beneath_rules(&access.read, read))?
        .add_rules(path_beneath_rules(&access.run, read | AccessFs::Execute))?
        .add_rules(path_beneath_rules(&access.write, write))?;
    Ok(ruleset.restrict_self()?.ruleset)
}

fn enforced(status: Result<RulesetStatus, RulesetError>) -> io::Result<()> {
    match status.map_err(io::Error::other)? {
        RulesetStatus::NotEnforced => Err(io::Error::other("the kernel has ignored Landlock's rules")),
        RulesetStatus::FullyEnforced | RulesetStatus::PartiallyEnforced => Ok(()),
    }
}

pub(super) fn confine_files(access: &Access) -> io::Result<()> {
    enforced(enforce(Ruleset::default(), access))
}

pub(super) fn confine_program(access: &Access) -> io::Result<()> {
    // Until this thread ends, it is in the program's sandbox, and has the memory and the variables of the whole process.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    // Root could read the variables of any process. It keeps only what it needs for a checkout that another user owns.
    let kept = capabilities(None)?.permitted & CapabilitySet::DAC_OVERRIDE;
    set_capabilities(None, CapabilitySets { effective: kept, permitted: kept, inheritable: CapabilitySet::empty() })?;
    enforced(Ruleset::default().scope(Scope::from_all(NEWEST)).and_then(|ruleset| enforce(ruleset, access)))?;
    // No filter can see what these calls are asked to do, and programs do without them.
    refuse([libc::SYS_io_uring_setup, libc::SYS_openat2].map(|call| (call, Vec::new())).into(), libc::ENOSYS)?;
    refuse(forbidden_calls(&access.network).map_err(io::Error::other)?, libc::EACCES)
}

/// Limits the TCP connections of this thread and its later children, if the kernel can.
///
/// # Errors
/// The kernel refuses the rules.
pub fn limit_ports(ports: &[u16]) -> io::Result<()> {
    let limit = || {
        // A ruleset that doesn't mention the moving of files forbids it.
        let ruleset = Ruleset::default().handle_access(AccessNet::ConnectTcp)?.handle_access(AccessFs::Refer)?;
        with_ports(ruleset.create()?, ports)?.add_rules(path_beneath_rules(["/"], AccessFs::Refer))?.restrict_self()
    };
    if is_sufficient() { limit().map(drop).map_err(io::Error::other) } else { Ok(()) }
}

/// A rule that matches if each of these arguments compares so with its value.
fn rule(conditions: &[(u8, SeccompCmpOp, i32)]) -> Result<SeccompRule, BackendError> {
    let conditions = conditions.iter().map(|(argument, operator, value)| {
        SeccompCondition::new(*argument, SeccompCmpArgLen::Dword, operator.clone(), value.cast_unsigned().into())
    });
    SeccompRule::new(conditions.collect::<Result<_, _>>()?)
}

fn forbidden_calls(network: &Network) -> Result<Calls, BackendError> {
    // The kernel's keyring has logins. Landlock guards truncation only from ABI 3 on.
    let always = [libc::SYS_keyctl, libc::SYS_add_key, libc::SYS_request_key, libc::SYS_truncate];
    let mut calls: Calls = always.map(|call| (call, Vec::new())).into();
    let truncation_without_writing = |flags: u8| {
        let mask = MaskedEq((libc::O_TRUNC | 3).cast_unsigned().into());
        [0, 3].into_iter().map(|mode| rule(&[(flags, mask.clone(), libc::O_TRUNC | mode)])).collect::<Result<_, _>>()
    };
    calls.insert(libc::SYS_openat, truncation_without_writing(2)?);
    #[cfg(target_arch = "x86_64")]
    calls.insert(libc::SYS_open, truncation_without_writing(1)?);
    if *network == Network::Closed {
        // A datagram needs no connection. The mask also covers `SOCK_RAW`, which means the same to a Unix socket.
        let datagrams = rule(&[(0, Ne, libc::AF_NETLINK), (1, MaskedEq(0xe), libc::SOCK_DGRAM)])?;
        // Runtimes ask netlink for the machine's interfaces.
        let rules = vec![rule(&[(0, Ne, libc::AF_UNIX), (0, Ne, libc::AF_NETLINK)])?, datagrams];
        calls.extend([
            (libc::SYS_connect, Vec::new()),
            (libc::SYS_socket, rules.clone()),
            (libc::SYS_socketpair, rules),
        ]);
    }
    Ok(calls)
}

fn refuse(mut calls: Calls, error: i32) -> io::Result<()> {
    if cfg!(target_arch = "x86_64") {
        calls.extend(calls.clone().into_iter().map(|(call, rules)| (call | X32, rules)));
    }
    let filter = TargetArch::try_from(std::env::consts::ARCH)
        .and_then(|arch| {
            SeccompFilter::new(calls, SeccompAction::Allow, SeccompAction::Errno(error.cast_unsigned()), arch)
        })
        .and_then(BpfProgram::try_from);
    seccompiler::apply_filter(&filter.map_err(io::Error::other)?).map_err(io::Error::other)
}
