//! The system-call filter of a run: a short classic BPF program, assembled by hand.
//!
//! Namespaces do not separate everything. Each refused call would give hostile code a way around them:
//! - The socket family of virtual machines (`AF_VSOCK`) reaches the hypervisor from any network namespace.
//! - `io_uring` opens sockets without passing this filter.
//! - Kernel keyrings, BPF and the new mount calls expose more of the kernel to attack.
//!
//! Builds need none of these. The filter lists refused calls. A list of allowed calls would make results depend on
//! the age of a node's C library.

/// Return values of the filter (`SECCOMP_RET_*` in `linux/seccomp.h`), then error numbers.
const ALLOW: u32 = 0x7fff_0000;
const ERRNO: u32 = 0x0005_0000;
const EPERM: u32 = 1;
const ENOSYS: u32 = 38;
const EAFNOSUPPORT: u32 = 97;

/// BPF instruction codes: load a word from an absolute offset, two jumps, and return.
const LOAD: u16 = 0x20;
const JUMP_EQUAL: u16 = 0x15;
const JUMP_AT_LEAST: u16 = 0x35;
const RETURN: u16 = 0x06;

/// Offsets in the kernel's `struct seccomp_data`, on a little-endian machine.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const FIRST_ARGUMENT: u32 = 16;

/// Process 1 of the sandbox.
const OBSERVER: u32 = 1;

/// Allowed socket families: `AF_UNIX`, `AF_INET`, `AF_INET6` and `AF_NETLINK`, which lists interfaces.
const FAMILIES: [u32; 4] = [1, 2, 10, 16];

struct Table {
    architecture: u32,
    /// `socket`, `socketpair`.
    sockets: [u32; 2],
    /// Calls that fail with `ENOSYS`, as on an older kernel, so that programs fall back to other calls.
    missing: &'static [u32],
    /// Calls that fail with `EPERM`.
    refused: &'static [u32],
    /// Those of them that a builder of images needs: `mount`, `umount2`, `pivot_root`.
    mounts: [u32; 3],
    /// `prlimit64`. The kernel lets processes of one user change each other's limits, so the command could disable
    /// process 1 with it. Allowed for every other process.
    limits: u32,
    /// The first number of another calling convention, such as x32. The filter refuses all of them.
    foreign_from: u32,
}

// missing: io_uring_setup, io_uring_enter, io_uring_register.
// refused: add_key, request_key, keyctl, bpf, perf_event_open, userfaultfd, kexec_load, kexec_file_load,
// open_by_handle_at, mount, umount2, pivot_root, setns, init_module, finit_module, syslog, open_tree, move_mount, fsopen,
// fsconfig, fsmount, mount_setattr.
#[cfg(target_arch = "x86_64")]
const TABLE: Option<Table> = Some(Table {
    architecture: 0xc000_003e,
    sockets: [41, 53],
    missing: &[425, 426, 427],
    refused: &[248, 249, 250, 321, 298, 323, 246, 320, 304, 165, 166, 155, 308, 175, 313, 103, 428, 429, 430, 431, 432, 442],
    mounts: [165, 166, 155],
    limits: 302,
    foreign_from: 0x4000_0000,
});
#[cfg(target_arch = "aarch64")]
const TABLE: Option<Table> = Some(Table {
    architecture: 0xc000_00b7,
    sockets: [198, 199],
    missing: &[425, 426, 427],
    refused: &[217, 218, 219, 280, 241, 282, 104, 294, 265, 40, 39, 41, 268, 105, 273, 116, 428, 429, 430, 431, 432, 442],
    mounts: [40, 39, 41],
    limits: 261,
    foreign_from: 0x4000_0000,
});
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
const TABLE: Option<Table> = None;

/// The filter in the form that bubblewrap reads. `None` on an architecture without a table.
pub(super) fn filter() -> Option<Vec<u8>> {
    TABLE.map(|table| assemble(&table, &[]))
}

/// The same for a builder of images.
pub(super) fn filter_of_builder() -> Option<Vec<u8>> {
    TABLE.map(|table| assemble(&table, &table.mounts))
}

fn assemble(table: &Table, allowed: &[u32]) -> Vec<u8> {
    let mut code = Vec::new();
    // Without this check, 32-bit calls on a 64-bit kernel would pass, because they have other numbers.
    push(&mut code, LOAD, (0, 0), ARCHITECTURE);
    push(&mut code, JUMP_EQUAL, (1, 0), table.architecture);
    push(&mut code, RETURN, (0, 0), ERRNO | ENOSYS);
    push(&mut code, LOAD, (0, 0), NUMBER);
    push(&mut code, JUMP_AT_LEAST, (0, 1), table.foreign_from);
    push(&mut code, RETURN, (0, 0), ERRNO | ENOSYS);
    for (numbers, errno) in [(table.missing, ENOSYS), (table.refused, EPERM)] {
        for number in numbers.iter().filter(|number| !allowed.contains(number)) {
            push(&mut code, JUMP_EQUAL, (0, 1), *number);
            push(&mut code, RETURN, (0, 0), ERRNO | errno);
        }
    }
    push(&mut code, JUMP_EQUAL, (0, 4), table.limits);
    push(&mut code, LOAD, (0, 0), FIRST_ARGUMENT);
    push(&mut code, JUMP_EQUAL, (0, 1), OBSERVER);
    push(&mut code, RETURN, (0, 0), ERRNO | EPERM);
    push(&mut code, RETURN, (0, 0), ALLOW);
    push(&mut code, JUMP_EQUAL, (2, 0), table.sockets[0]);
    push(&mut code, JUMP_EQUAL, (1, 0), table.sockets[1]);
    push(&mut code, RETURN, (0, 0), ALLOW);
    push(&mut code, LOAD, (0, 0), FIRST_ARGUMENT);
    for family in FAMILIES {
        push(&mut code, JUMP_EQUAL, (0, 1), family);
        push(&mut code, RETURN, (0, 0), ALLOW);
    }
    push(&mut code, RETURN, (0, 0), ERRNO | EAFNOSUPPORT);
    code
}

/// Appends one `struct sock_filter`. `skip` has the number of instructions to skip if the test holds, and if not.
fn push(code: &mut Vec<u8>, operation: u16, skip: (u8, u8), operand: u32) {
    code.extend_from_slice(&operation.to_ne_bytes());
    code.extend_from_slice(&[skip.0, skip.1]);
    code.extend_from_slice(&operand.to_ne_bytes());
}
