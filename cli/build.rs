//! Asks the linker for packed relative relocations: 30 KiB in place of 1.4 MiB that every start of the program reads through,
//! and that an idle controller or agent then holds. Touches nothing. A linker that doesn't know them says so and goes on.

use std::process::Command;

/// The first glibc that knows them. With an older one the program would be linked all the same, and never start.
const GLIBC_MIN: (u32, u32) = (2, 36);

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    let is_for_this_machine = std::env::var_os("TARGET") == std::env::var_os("HOST");
    if is_for_this_machine && glibc().is_some_and(|version| version >= GLIBC_MIN) {
        println!("cargo:rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
}

/// The version of this machine's, if it has one.
fn glibc() -> Option<(u32, u32)> {
    let said = String::from_utf8(Command::new("getconf").arg("GNU_LIBC_VERSION").output().ok()?.stdout).ok()?;
    let mut numbers = said.trim().strip_prefix("glibc ")?.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}
