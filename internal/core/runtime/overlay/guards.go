package overlay

// The edits that protect the developer's machine where the simulation ends.

import "slices"

// guardEdits report each change of a file through package os, which is the only way to see one on
// systems whose calls are not intercepted. They also let the harness refuse the dials of checks.
func guardEdits() map[string][]edit {
	changes := func(receiver, name string, functions ...string) (edits []edit) {
		for _, function := range functions {
			edits = append(edits, prologue(receiver+function, "simChanging("+name+")"))
		}
		return edits
	}
	const root, opening = "(r *Root) ", "if flag&(O_WRONLY|O_RDWR|O_CREATE|O_TRUNC) != 0 { simChanging(name) }"
	ofSystem := append(changes("", "name", "Truncate", "Remove"), changes("", "newname", "Link", "Symlink")...)
	return map[string][]edit{
		"os/file.go": append(changes("", "name", "Mkdir", "Chmod"),
			prologue("Rename", "simChanging(newpath)"), prologue("OpenFile", opening)),
		"os/file_posix.go":   changes("", "name", "Chown", "Lchown", "Chtimes"),
		"os/file_unix.go":    ofSystem,
		"os/file_windows.go": ofSystem,
		"os/path.go":         changes("", "path", "RemoveAll"),
		"os/root.go": slices.Concat(
			changes(root, "name", "Chmod", "Mkdir", "MkdirAll", "Chown", "Lchown", "Chtimes", "Remove", "RemoveAll"),
			changes(root, "newname", "Rename", "Link", "Symlink"), []edit{prologue(root+"OpenFile", opening)}),
		"net/dial.go": {
			prologue("(d *Dialer) DialContext", "if err := simVetRealDial(address); err != nil { return nil, err }"),
		},
	}
}
