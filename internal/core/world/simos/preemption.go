package simos

import (
	"errors"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
)

var (
	// unpreempted are the packages that the user has exempted, besides the infrastructure.
	unpreempted []string
	// sitesCached says that the runtime has begun to remember the answers of preemptible.
	sitesCached uint32
)

// DoNotPreempt exempts packages, and those below them, from preemption in the whole test binary.
func DoNotPreempt(paths []string) error {
	if atomic.LoadUint32(&sitesCached) != 0 {
		return errors.New("a simulation has already run: call it in TestMain")
	}
	if slices.Contains(paths, "") {
		return errors.New("an import path must not be empty")
	}
	for _, path := range paths {
		unpreempted = append(unpreempted, strings.TrimSuffix(strings.TrimSuffix(path, "..."), "/"))
	}
	return nil
}

// preemptible leaves out a module under test that is among the infrastructure, since the plans of
// earlier releases have no switch there. scopeOf adds it.
func preemptible(pc uintptr) bool {
	atomic.StoreUint32(&sitesCached, 1) // a method of an atomic type is itself a preemption point
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	return ofUser(frame) && !hasPrefix(frame.Function, infrastructure) && !isExempt(frame.Function)
}

// isExempt reports whether DoNotPreempt covers a function.
func isExempt(function string) bool {
	return slices.ContainsFunc(unpreempted, func(root string) bool {
		return strings.HasPrefix(packageOf(function)+"/", root+"/")
	})
}

// packageOf returns the import path in the name of a function.
func packageOf(function string) string {
	name, _, _ := strings.Cut(function, "[") // type arguments hold paths too
	slash := strings.LastIndex(name, "/") + 1
	last, _, _ := strings.Cut(name[slash:], ".")
	path, _ := url.PathUnescape(name[:slash] + last) // the linker escapes dots, and validly
	return path
}
