//go:build !linux || !(amd64 || arm64)

package simos

func (p *Process) interceptSyscalls() {}
