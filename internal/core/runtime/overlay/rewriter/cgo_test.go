package main

import "testing"

func TestCCodeThatCanOpenFiles(t *testing.T) {
	for line, want := range map[string]bool{
		`malloc malloc#GLIBC_2.2.5 "libc.so.6"`:       false,
		`opendir opendir#GLIBC_2.2.5 "libc.so.6"`:     false,
		`_ _ "libc.so.6"`:                             false,
		`_ _ "/usr/lib/libSystem.B.dylib"`:            false,
		`fopen fopen#GLIBC_2.2.5 "libc.so.6"`:         true,
		`open64 open64#GLIBC_2.2.5 "libc.so.6"`:       true,
		`__open64_2 __open64_2#GLIBC_2.7 "libc.so.6"`: true,
		`_ _ "libsqlite3.so.0"`:                       true,
		`_ _ "libcrypto.so.3"`:                        true,
	} {
		if got := canOpenFiles("package p\n//go:cgo_import_dynamic " + line + "\n"); got != want {
			t.Errorf("%s: %t, want %t", line, got, want)
		}
	}
}
