package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var (
	// cgo lists the symbols and the shared libraries that the C code needs.
	dynamicLibrary = regexp.MustCompile(`(?m)^//go:cgo_import_dynamic _ _ "(.*)"`)
	systemLibrary  = regexp.MustCompile(`(^|/)(lib(c|m|dl|rt|pthread|resolv|gcc_s|System)|ld-linux[\w-]*)\.`)
	opener         = regexp.MustCompile(`(?m)^//go:cgo_import_dynamic _*` +
		`(open|openat|creat|fopen|freopen|mko?stemps?|tmpfile|dlopen|syscall)(64)?(_2)? `)
)

// cgoLimit describes what the C code of a package escapes. Package simos knows the last words.
func cgoLimit(files []string) string {
	const limit = "uses cgo, and all processes share the state of its C code"
	if i := slices.IndexFunc(files, func(name string) bool { return filepath.Base(name) == "_cgo_import.go" }); i >= 0 {
		if imports, err := os.ReadFile(files[i]); err == nil && !canOpenFiles(string(imports)) {
			return limit
		}
	}
	return limit + ", which can open files"
}

// canOpenFiles assumes so of any library but the system's, since its code is out of sight.
func canOpenFiles(imports string) bool {
	return opener.MatchString(imports) || slices.ContainsFunc(dynamicLibrary.FindAllStringSubmatch(imports, -1),
		func(match []string) bool { return !systemLibrary.MatchString(match[1]) })
}
