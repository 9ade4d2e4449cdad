//! `cargo xtask release-check cgroups`: tries the limits of pipelines under cgroup v2, whichever version the host has.
//! Boots Debian's kernel in QEMU, without KVM or a network, and runs `guest.sh` there.

use super::{debian, debian_root, fresh_folder, installed_files, program, read, shell, write};
use crate::{Outcome, has, step};
use std::{
    env,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const QEMU: &str = "qemu-system-x86_64";
/// The kernel, and what the scripts use.
const PACKAGES: &str = "linux-image-amd64 libpam-systemd procps";
/// The last line of `guest.sh`, because QEMU does not pass on an exit status.
const PASSED: &str = "All limits hold.";
const UNIT: &str = "\
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate

[Service]
User=root
WorkingDirectory=/opt/check
ExecStart=bash guest.sh
StandardOutput=tty
TTYPath=/dev/ttyS1
";

pub(crate) fn check(arguments: &[String]) -> Outcome {
    if env::consts::ARCH != "x86_64" || !["debootstrap", "mke2fs", QEMU].into_iter().all(has) {
        return Err("install debootstrap, e2fsprogs and qemu-system-x86, and run this as root on x86-64".to_owned());
    }
    let (program, folder) = (program(arguments)?, root_with_kernel()?);
    let (work, files) = (fresh_folder(&folder.join("work"))?, fresh_folder(&folder.join("root/opt/check"))?);
    installed_files::build(&program, &work.join("prefix"))?;
    debian::build(&work.join("prefix"), &work, &files, 1, "none")?;
    write(&files.join("guest.sh"), include_str!("guest.sh"))?;
    write(&files.join("pipeline.pl"), include_str!("pipeline.pl"))?;
    write(&folder.join("root/etc/systemd/system/check.service"), UNIT)?;
    // The file is sparse. Its size leaves room for the space that a node keeps free.
    shell("mke2fs -q -t ext4 -O ^has_journal -d root work/disk 32G", &folder)?;
    let booted = boot(&folder);
    fresh_folder(&work)?;
    booted?;
    if !read(&folder.join("check.log"))?.contains(PASSED) {
        return Err(format!("the check of cgroup v2 failed: see check.log and console.log in {}", folder.display()));
    }
    Ok(())
}

/// Returns the folder with a copy of Debian's root that can boot.
fn root_with_kernel() -> Result<PathBuf, String> {
    let folder = debian_root::prepare()?.join("cgroups");
    let finished = folder.join("finished");
    if read(&finished).ok().as_deref() != Some(PACKAGES) {
        shell("cp -a ../root root", &fresh_folder(&folder)?)?;
        let root = folder.join("root");
        // An emulated processor is slow to unpack all drivers.
        write(&root.join("etc/initramfs-tools/conf.d/small"), "MODULES=list\n")?;
        write(&root.join("usr/share/initramfs-tools/modules.d/disk"), "virtio_pci\nvirtio_blk\next4\n")?;
        debian_root::add_packages(&root, PACKAGES)?;
        write(&finished, PACKAGES)?;
    }
    Ok(folder)
}

fn boot(folder: &Path) -> Outcome {
    let mut qemu = Command::new("timeout");
    qemu.args(["--foreground", "20m", QEMU, "-nodefaults", "-no-reboot", "-display", "none", "-nic", "none"])
        .args(["-accel", "tcg", "-smp", "1", "-m", "2G", "-drive", "file=work/disk,format=raw,if=virtio,cache=unsafe"])
        .args(["-kernel", "root/vmlinuz", "-initrd", "root/initrd.img"])
        .args(["-append", "root=/dev/vda rw console=ttyS0 panic=-1 systemd.unit=check.service"])
        .args(["-serial", "file:console.log", "-chardev", "stdio,id=check,logfile=check.log"])
        .args(["-serial", "chardev:check"]);
    step("Debian in QEMU", qemu.current_dir(folder).stdin(Stdio::null()))
}
