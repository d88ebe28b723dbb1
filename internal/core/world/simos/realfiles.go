package simos

// Files that the simulation cannot stand in front of: all of them on some systems, and those of C.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// UntestedStorage begins each note that says that processes have used real files.
const UntestedStorage = "storage went untested: "

// SimulatesFiles is a variable so that tests on Linux can take the path of the other systems.
var SimulatesFiles = simdisk.Supported

const onlyOnLinux = "Files are simulated only on Linux, on amd64 and arm64. Run the test in a container, from the root " +
	`of your module: docker run --rm -v "${PWD}:/src" -w /src -v fencepost-go:/go -e XDG_CACHE_HOME=/go/cache golang:1.27 go test ./...`

// Changing is called before package os changes a file. A program expects a disk of its own, and
// would change the test's folder. A process of World.Go was given its paths by the test.
func (p *Process) Changing(name string) {
	if SimulatesFiles || p == p.kernel.services || name == os.DevNull {
		return
	}
	site := callSite(callers())
	if p.program {
		diskHost{p}.Abort(fmt.Sprintf("it would change the real file %s, at %s. %s", filepath.Base(name), site, onlyOnLinux))
	}
	p.kernel.NotSimulated("real files", UntestedStorage+"a process changes a real file, at "+site+
		". It gets no fault, and stays open after a crash. "+onlyOnLinux)
}

// cOpensFiles ends the rewriter's limit for a package whose C code can open files.
const cOpensFiles = ", which can open files"

// noteFilesOfC reports the storage of a package that has that limit.
func (p *Process) noteFilesOfC(limit string) {
	if strings.HasSuffix(limit, cOpensFiles) {
		name, _, _ := strings.Cut(limit, " uses cgo")
		p.kernel.NotSimulated("files of C", UntestedStorage+"the C code of "+name+" can open files. Those files, and no others, are real: "+
			"they get no fault, and all runs share them. Pass a path from Disk.Path to give each run its own, "+
			`or test with a library in pure Go. "simtest module" sets one up for mattn/go-sqlite3`)
	}
}
