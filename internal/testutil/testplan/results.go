package main

// This file reads the logs of "go test -json".

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"path"
)

// event is a line of a log.
type event struct{ Action, Package, Test string }

// readResults returns the tests that have passed in some log, and with skipsDo also those that were
// skipped.
func readResults(logs fs.FS, skipsDo bool) (done map[testID]bool, err error) {
	done = map[testID]bool{}
	err = fs.WalkDir(logs, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".json" {
			return err
		}
		log, err := fs.ReadFile(logs, file)
		for line := range bytes.Lines(log) {
			var e event
			if json.Unmarshal(line, &e) != nil {
				continue // an interrupted run leaves half a line
			}
			if e.Action == "pass" || (e.Action == "skip" && skipsDo) {
				done[testID{e.Package, e.Test}] = true
			}
		}
		return err
	})
	return done, err
}
