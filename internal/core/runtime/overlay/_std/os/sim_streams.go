package os

// The standard streams. They carry the test's report, so no process may close or replace them.

import "runtime"

// SimStream returns the calling process's own Stdin, Stdout or Stderr. The rewriter knows its name.
func SimStream(shared **File) **File {
	p := runtime.SimCurrent()
	if p == nil {
		return shared
	}
	own, known := p.Locals[shared].(**File)
	if !known {
		own = new(*shared)
		p.Locals[shared] = own
	}
	return own
}

// simClosed marks, in a process's Locals, a standard stream that it has closed.
type simClosed struct{ stream *File }

// simStreamOf returns the calling process if the file is one of the test's standard streams.
func (f *File) simStreamOf() *runtime.SimProcess {
	// Outside a process, reading the variables would race with a test that sets them.
	if p := runtime.SimCurrent(); p != nil && f != nil && (f == Stdin || f == Stdout || f == Stderr) {
		return p
	}
	return nil
}

// simCapture reports whether the simulation has dealt with a write to standard output or error.
func (f *File) simCapture(data []byte) (n int, taken bool, err error) {
	p := f.simStreamOf()
	if p == nil || f == Stdin {
		return 0, false, nil
	}
	if p.Locals[simClosed{f}] != nil {
		return 0, true, &PathError{Op: "write", Path: f.name, Err: ErrClosed}
	}
	runtime.SimAccessBuffer(data, false)
	system, is := p.System.(interface{ Capture(text string) bool })
	return len(data), is && system.Capture(string(data)), nil
}

func (f *File) simCloseStream(p *runtime.SimProcess) error {
	if p.Locals[simClosed{f}] != nil {
		return &PathError{Op: "close", Path: f.name, Err: ErrClosed}
	}
	p.Locals[simClosed{f}] = true
	return nil
}
