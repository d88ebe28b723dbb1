package diskstate

// The files that programs write as a whole, such as uploads. The bytes of a log or of a database
// depend on the history of the writes, so those are only named.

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

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Files says which are compared. The first run learns that, and it is read-only after Learn. A nil
// *Files compares none.
type Files struct {
	isLearned bool
	// skipped has sources.
	skipped map[string]bool
}

// NewFiles returns one for the first run.
func NewFiles() *Files { return &Files{skipped: map[string]bool{}} }

// Learn takes the states of that run, from the one before its first step. It skips the files that
// no step changes, since a restart may write those again.
func (f *Files) Learn(states ...[]state.Record) {
	f.isLearned = true
	initial := contentsBySource(states[0])
	for _, records := range states[1:] {
		later := contentsBySource(records)
		maps.DeleteFunc(initial, func(source string, contents []state.Value) bool { return !slices.Equal(contents, later[source]) })
	}
	for source := range initial {
		f.skipped[source] = true
	}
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

// transient matches the usual names of logs, of temporary files and of caches.
var transient = regexp.MustCompile(`(?i)(^|/)(logs?|\.?cache)/|(^|/)te?mp/[^/]+$|(^|/)\.[^/]+$|\.(log|te?mp|part|partial|lock|pid|swp)([-_.\d]|$)|~$`)

// compared takes the files that are no part of a SQLite database.
func (f *Files) compared(all []simdisk.Listed) []simdisk.Listed {
	type folder struct{ host, name string }
	// A store such as LevelDB writes whole files too, beside the lock that it edits.
	ofStore := map[folder]bool{}
	for _, file := range all {
		if name := path.Dir(file.Name); file.IsEdited && name != "." && name != "/" {
			ofStore[folder{file.Host, name}] = true
		}
		if file.IsOpen && !f.isLearned {
			f.skipped[sourceOf(file)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(file simdisk.Listed) bool {
		isWhole := !file.IsAppended && !file.IsEdited && !ofStore[folder{file.Host, path.Dir(file.Name)}]
		return !file.OnDisk || !isWhole || transient.MatchString(file.Name) || f.skipped[sourceOf(file)]
	})
}

func sourceOf(file simdisk.Listed) string { return state.FilePrefix + state.General(file.Name) }

// maxText bounds a file whose IDs and times are masked. A larger one is compared by its digest.
const maxText = 64 << 10

// recordOf gives a text no size, since that would vary with the digits of a masked time.
func recordOf(file simdisk.Listed) (state.Record, error) {
	record := state.Record{Kind: state.File, Source: sourceOf(file), Extra: true}
	record.Set(state.KeyField, file.Name)
	reader, err := os.Open(file.Path)
	if err != nil {
		return record, err
	}
	defer reader.Close()
	head, err := io.ReadAll(io.LimitReader(reader, maxText+1))
	if text := string(head); len(text) <= maxText && utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		record.Set("content", text)
		return record, err
	}
	hash := sha256.New()
	hash.Write(head)
	rest, err := io.Copy(hash, reader)
	record.Set(state.SizeField, strconv.FormatInt(int64(len(head))+rest, 10))
	record.Set("content", hex.EncodeToString(hash.Sum(nil)))
	return record, err
}
