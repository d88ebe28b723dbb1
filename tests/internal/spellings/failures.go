package spellings

// The bugs that need a client which gives up, a failing disk, a failover, or a race within the
// second of the last write.

import (
	"crypto/rand"
	"errors"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var bugsOfFailures = []bug{
	{
		name: "half-an-edit", thing: "item", stock: "draft", serve: replaceThing, stores: []string{"postgres", "mysql", WithJournal},
		finding: regexp.MustCompile(`stops halfway and loses .*things`), class: "stuck", call: "c.Commit(edit)",
	},
	{
		name: "full-disk", thing: "item", serve: saveDespiteError,
		finding: regexp.MustCompile(`changes file:`), class: toldSuccess, call: "file.WriteString(",
	},
	{
		name: "no-fsync", thing: "item", serve: saveWithoutSync, isMinor: true,
		finding: regexp.MustCompile(`a power loss after .* affects file:`), class: "not durable", call: "os.Rename(file.Name(), path)",
	},
	{
		name: "read-only-pool", thing: "item", serve: issueReceipt, stores: []string{"postgres", "mysql"}, isMinor: true, keepsReaders: true,
		finding: regexp.MustCompile(`is not accepted`), class: "told failure", call: "s.write(s.DB.Exec, receipt)",
	},
	{
		// MySQL counts no row for an update that keeps the version, so its client tries again.
		name: "whole-seconds", thing: "list", serve: appendWithVersion, events: []string{"first", "second", "third"},
		stores:  []string{"postgres", "redis", "mongodb", WithJournal},
		finding: regexp.MustCompile(`races with (another step of its route|POST /take\S+) on .*things`), class: needsNoFault, call: "c.Commit(lock, change)",
	},
}

// replaceThing deletes the old record first in its faulty form.
func replaceThing(c *call) error {
	if !c.isFixed {
		s := c.Client.(SQL)
		table, key := s.locate(Things, c.thing)
		if _, err := s.DB.Exec(s.bind("delete from "+table+" where k = ?"), key); err != nil {
			return err
		}
	}
	edit := Write{Table: Things, Key: c.thing, Value: "edited"}
	_, err := c.Commit(edit)
	return err
}

func saveDespiteError(c *call) error { return c.saveReceipt(c.isFixed, true) }

func saveWithoutSync(c *call) error { return c.saveReceipt(true, c.isFixed) }

func (c *call) saveReceipt(checksWrite, syncs bool) error {
	path := c.disk.Path("receipt-" + c.user)
	file, err := os.Create(path + rand.Text() + ".tmp")
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteString(document); err != nil && checksWrite {
		return err
	}
	if syncs {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	if err := os.Rename(file.Name(), path); err != nil || !syncs {
		return err
	}
	folder, err := os.Open(c.disk.Path("."))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

func issueReceipt(c *call) error {
	s := c.Client.(SQL)
	receipt := Write{Table: Receipts, Key: c.user, Value: "issued"}
	_, err := s.write(s.DB.Exec, receipt)
	return err
}

// closeReaders empties the pool of a store of SQL, if an error says that it is read-only.
func closeReaders(client Client, err error) {
	const defaultIdleConns = 2
	if s, ok := client.(SQL); ok && strings.Contains(err.Error(), "read-only") {
		s.DB.SetMaxIdleConns(0)
		s.DB.SetMaxIdleConns(defaultIdleConns)
	}
}

// appendWithVersion locks optimistically. The faulty form's version is the time in whole seconds.
func appendWithVersion(c *call) error {
	const key = "version"
	for {
		version, err := c.Read(Sessions, key)
		if err != nil {
			return err
		}
		old, err := c.Read(Things, c.thing)
		events := strings.Fields(old)
		if err != nil || slices.Contains(events, c.event) {
			return err
		}
		next := time.Now().Unix()
		if c.isFixed {
			next = int64(len(events) + 1)
		}
		events = append(events, c.event)
		slices.Sort(events)
		lock := Write{Table: Sessions, Key: key, Value: strconv.FormatInt(next, 10), IsChecked: true, Old: version}
		change := Write{Table: Things, Key: c.thing, Value: strings.Join(events, " ")}
		if isDone, err := c.Commit(lock, change); isDone || err != nil {
			return err
		}
	}
}
