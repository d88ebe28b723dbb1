//go:build !unix

package rig

import "os/exec"

func setProcessGroup(*exec.Cmd) {}
