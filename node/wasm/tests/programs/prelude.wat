;; Shared by all test modules. Bytes 0 to 63 of the memory are for the functions below.
(import "wasi_snapshot_preview1" "args_get" (func $args_get (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "args_sizes_get" (func $args_sizes_get (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "environ_get" (func $environ_get (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "environ_sizes_get" (func $environ_sizes_get (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_filestat_set_size" (func $fd_filestat_set_size (param i32 i64) (result i32)))
(import "wasi_snapshot_preview1" "fd_filestat_set_times"
  (func $fd_filestat_set_times (param i32 i64 i64 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_prestat_dir_name" (func $fd_prestat_dir_name (param i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_prestat_get" (func $fd_prestat_get (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_filestat_set_times"
  (func $path_filestat_set_times (param i32 i32 i32 i32 i64 i64 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_link" (func $path_link (param i32 i32 i32 i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_open"
  (func $path_open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_rename" (func $path_rename (param i32 i32 i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_unlink_file" (func $path_unlink_file (param i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "poll_oneoff" (func $poll_oneoff (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
(import "microtome" "slide" (func $slide (param i32 i32 i32) (result i32)))
(import "microtome" "region" (func $region (param i32 i32 i64 i64 i32 i32 i32) (result i32)))
(import "microtome" "progress" (func $progress (param f64 i32 i32)))

;; Exits with the errno if a call has failed.
(func $must (param $errno i32)
  (if (local.get $errno) (then (call $exit (local.get $errno)))))

;; Writes a range of memory to a file.
(func $write (param $file i32) (param $from i32) (param $len i32)
  (i32.store (i32.const 0) (local.get $from))
  (i32.store (i32.const 4) (local.get $len))
  (call $must (call $fd_write (local.get $file) (i32.const 0) (i32.const 1) (i32.const 8))))

;; Opens a path below a folder, following symlinks. Flags: 0 to open, 1 to create, 8 to truncate. Rights: 2
;; to read, 64 to write.
(func $open (param $folder i32) (param $name i32) (param $len i32) (param $how i32) (param $rights i64) (result i32)
  (call $must (call $path_open (local.get $folder) (i32.const 1) (local.get $name) (local.get $len)
    (local.get $how) (local.get $rights) (i64.const 0) (i32.const 0) (i32.const 12)))
  (i32.load (i32.const 12)))
