package diskstate

// The plain files that programs write, such as uploads and ledgers. The bytes of a log or of a
// database depend on the history of the writes, so those are only named.

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Files says which are compared. The first run learns that, and it is read-only after Learn. A nil
// *Files compares none.
type Files struct {
	// isOwn reports whether a host is one of the application's.
	isOwn     func(host string) bool
	isLearned bool
	// skipped holds the patterns of files that are never compared, because no step changes them, or
	// because they are a log or belong to a database.
	skipped map[string]bool
	// usual holds the patterns of all files that the first run has listed.
	usual map[string]bool
	// appended holds the patterns of the files that the first run has opened for appending.
	appended map[string]bool
	// edited holds the patterns of the files that the first run has treated as a database.
	edited map[string]bool
	// temporary holds the patterns of the paths that the first run has used and never listed.
	temporary []string
}

// NewFiles returns one for the first run. A file is left out if only hosts for which isOwn does not
// hold have written it, such as a broker.
func NewFiles(isOwn func(host string) bool) *Files {
	return &Files{
		isOwn: isOwn, skipped: map[string]bool{}, usual: map[string]bool{}, appended: map[string]bool{}, edited: map[string]bool{},
	}
}

// Learn takes the paths in the operations of that run, and its states from the one before its first
// step. It skips the files that no step changes, since a restart may write those again.
func (f *Files) Learn(used []string, states ...[]state.Record) {
	f.isLearned = true
	initial := contentsBySource(states[0])
	for source := range initial {
		f.usual[source] = true
	}
	for _, records := range states[1:] {
		later := contentsBySource(records)
		for source := range later {
			f.usual[source] = true
		}
		maps.DeleteFunc(initial, func(source string, contents []state.Value) bool { return !slices.Equal(contents, later[source]) })
	}
	for source := range initial {
		f.skipped[source] = true
	}
	usual := slices.Collect(maps.Keys(f.usual))
	for _, name := range used {
		pattern := state.General(name)
		isListed := slices.ContainsFunc(usual, func(source string) bool { return isPathOf(source, pattern) })
		if !isListed && !slices.Contains(f.temporary, pattern) {
			f.temporary = append(f.temporary, pattern)
		}
	}
}

// isPathOf takes the pattern of an operation's path, which may be only the base name.
func isPathOf(source, pattern string) bool {
	name := strings.TrimPrefix(source, state.FilePrefix)
	return pattern == path.Base(name) || strings.HasSuffix("/"+pattern, "/"+strings.TrimPrefix(name, "/"))
}

func contentsBySource(records []state.Record) map[string][]state.Value {
	all := map[string][]state.Value{}
	for _, r := range records {
		if r.Kind == state.File {
			all[r.Source] = append(all[r.Source], r.Values...)
		}
	}
	return all
}

// Filter returns a state of the first run as a later run would list it.
func (f *Files) Filter(records []state.Record) []state.Record {
	return slices.DeleteFunc(slices.Clone(records), func(r state.Record) bool { return r.Kind == state.File && f.skipped[r.Source] })
}

// IsUsual reports whether the first run has listed a file of a source.
func (f *Files) IsUsual(source string) bool { return f != nil && f.usual[source] }

// IsAppended reports whether programs append to the files of a source, as to a log or a ledger.
func (f *Files) IsAppended(source string) bool { return f != nil && f.appended[source] }

// Uncompared returns the sources of the plain files that the application has written in a run, and
// that its state lacks.
func (f *Files) Uncompared(storage *simdisk.Storage) (sources []string) {
	if f == nil {
		return nil
	}
	hooks.Runtime.Outside(func() {
		for _, file := range f.leftOut(storage.List()) {
			if file.OnDisk && !f.isOfOthers(file) {
				sources = append(sources, sourceOf(file))
			}
		}
	})
	slices.Sort(sources)
	return slices.Compact(sources)
}

// leftOut returns the written files that are neither compared nor part of a SQLite database.
func (f *Files) leftOut(all []simdisk.Listed) []simdisk.Listed {
	plain := withoutDatabases(all)
	isCompared := map[string]bool{}
	if f != nil {
		for _, file := range f.compared(plain) {
			isCompared[file.Path] = true
		}
	}
	return slices.DeleteFunc(plain, func(file simdisk.Listed) bool { return !file.Written || isCompared[file.Path] })
}

// logLine matches the start of a line from package log or slog, or from a logger like those.
var logLine = regexp.MustCompile(`^\[?\d{4}[/-]\d\d[/-]\d\d[T ]\d\d:\d\d[\d:.Z+-]*\]?\s|\b(level|lvl|severity)"?[=:]|\b(DEBUG|INFO|WARN|ERROR)\b`)

// isLog takes a file that stays open. It is one if each start empties it, or by its first line.
func isLog(file simdisk.Listed) bool {
	if !file.IsAppended {
		return true
	}
	record, err := recordOf(file)
	first, _, _ := strings.Cut(record.Get(state.ContentField), "\n")
	return err != nil || logLine.MatchString(first)
}

// compared takes the files that are no part of a SQLite database.
func (f *Files) compared(all []simdisk.Listed) []simdisk.Listed {
	type folder struct{ host, name string }
	// A store such as LevelDB writes whole files too, beside the lock that it edits.
	ofStore := map[folder]bool{}
	for _, file := range all {
		if name := path.Dir(file.Name); f.isDatabase(file) && name != "." && name != "/" {
			ofStore[folder{file.Host, name}] = true
		}
	}
	var compared []simdisk.Listed
	for _, file := range all {
		source := sourceOf(file)
		inStore := ofStore[folder{file.Host, path.Dir(file.Name)}] && !f.usual[source]
		if !f.isLearned && (inStore || (file.IsOpen && isLog(file))) {
			f.skipped[source] = true
		}
		if !f.isLearned && file.IsAppended {
			f.appended[source] = true
		}
		if !f.isLearned && file.IsEdited {
			f.edited[source] = true
		}
		isLeftOut := f.isOfOthers(file) || inStore || f.skipped[source] || f.isDatabase(file) || f.isScratch(file)
		if file.OnDisk && !isLeftOut {
			compared = append(compared, file)
		}
	}
	return compared
}

func (f *Files) isOfOthers(file simdisk.Listed) bool {
	return len(file.Writers) > 0 && !slices.ContainsFunc(file.Writers, f.isOwn)
}

// isDatabase goes by what the first run does with such a file, since a fault may end a run before
// that shows, or make it write an upload twice, or cut a ledger back.
func (f *Files) isDatabase(file simdisk.Listed) bool {
	switch {
	case !file.IsUpdatable:
		return false
	case f.isLearned:
		return !f.usual[sourceOf(file)] || (file.IsEdited && f.edited[sourceOf(file)])
	}
	return file.IsEdited || file.IsOpen
}

// isScratch reports whether a file counts as a log or a temporary file. No step leaves it without a
// fault, and it is appended to, or the first run has renamed or removed one like it.
func (f *Files) isScratch(file simdisk.Listed) bool {
	if !f.isLearned || f.usual[sourceOf(file)] {
		return false
	}
	return file.IsAppended || slices.ContainsFunc(f.temporary, func(pattern string) bool { return isPathOf(sourceOf(file), pattern) })
}

func sourceOf(file simdisk.Listed) string { return state.FilePrefix + state.General(file.Name) }

// maxText bounds a file whose IDs and times are masked. A larger one is compared by its digest.
const maxText = 64 << 10

// recordOf gives a text no size, since that would vary with the digits of a masked time.
func recordOf(file simdisk.Listed) (state.Record, error) {
	record := state.Record{Kind: state.File, Source: sourceOf(file)}
	record.Set(state.KeyField, file.Name)
	reader, err := os.Open(file.Path)
	if err != nil {
		return record, err
	}
	defer reader.Close()
	head, err := io.ReadAll(io.LimitReader(reader, maxText+1))
	if text := string(head); len(text) <= maxText && utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		record.Set(state.ContentField, text)
		return record, err
	}
	hash := sha256.New()
	hash.Write(head)
	rest, err := io.Copy(hash, reader)
	record.Set(state.SizeField, strconv.FormatInt(int64(len(head))+rest, 10))
	record.Set(state.ContentField, hex.EncodeToString(hash.Sum(nil)))
	return record, err
}
