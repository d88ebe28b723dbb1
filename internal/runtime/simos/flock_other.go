//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package simos

import "os"

// unlock has nothing to do where there is no flock.
func unlock(*os.File) {}
