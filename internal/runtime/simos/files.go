package simos

// Files are real. The simulation only ends them with their process, and says that they were used.

import "os"

// Opened is called after each os.OpenFile.
func (p *Process) Opened(file *os.File, write bool) {
	// A process that shares variables may have left the file in one, for others to use.
	if p.state.Globals != nil {
		p.files = append(p.files, file)
	}
	if write && p != p.kernel.services && !p.wroteFile && file.Name() != os.DevNull {
		p.wroteFile = true
		p.kernel.NotSimulated("files", "a process writes a file, at "+callSite(callers())+
			". Files are real: no fault is injected there, and what was not synced survives a crash")
	}
}

func (p *Process) closeFiles() {
	for _, file := range p.files {
		unlock(file)     // a mapping of the file would keep the lock
		_ = file.Close() // the process may have closed it
	}
	p.files = nil
}
