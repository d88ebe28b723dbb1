package savedrun

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun/journalfile"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// IsFile reports whether the file begins like a saved run of any format.
func IsFile(path string) bool {
	for _, line := range textfile.Lines(headOf(path)) {
		return strings.Fields(line)[0] == magic
	}
	return false
}

// headOf returns the start of a regular file, or "". It leaves a pipe unread.
func headOf(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	head, _ := textfile.Decode(io.LimitReader(file, 64<<10), textfile.Plan)
	return head
}

// MutantOf returns the name of the mutant in a saved run. It is empty if there is none, or if the
// file cannot be read.
func MutantOf(path string) string {
	r := newReader()
	_ = r.readAll(strings.NewReader(headOf(path))) // the head may end within a line
	return r.Mutant
}

// Read reads a saved run of format 2, 3 or 4. Errors name the line.
func Read(in io.Reader) (*File, error) {
	r := newReader()
	if err := r.readAll(in); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	r.actualHash = r.lines.Close()
	var err error
	r.Plan, err = faults.Parse(r.plan.String())
	switch {
	case err != nil:
	case !r.seen["seed"] || !r.seen["workload"] && !(r.seen["scenario"] && r.seen["variant"]):
		err = errors.New("it is cut short: scenario and variant, or workload, and a seed are needed")
	case (r.Hash == "") != (r.lines.Count == 0):
		err = errors.New("it is cut short: the hash and the journal go together")
	default:
		return &r.File, nil
	}
	return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
}

type reader struct {
	File
	seen     map[string]bool
	plan     strings.Builder // padded, so that its line numbers are those of the file
	planLine int
}

func newReader() *reader {
	return &reader{stalled: map[int][]string{}, seen: map[string]bool{}}
}

// readAll streams the file, so that only what precedes the journal is held as text.
func (r *reader) readAll(in io.Reader) error {
	limited := &io.LimitedReader{R: in, N: int64(textfile.Recording) + 1}
	lines := bufio.NewScanner(transform.NewReader(limited, unicode.BOMOverride(transform.Nop)))
	lines.Buffer(nil, journalfile.MaxLine)
	lines.Split(scanLines)
	number, headSize := 0, 0
	for lines.Scan() {
		number++
		line := bytes.TrimSpace(lines.Bytes())
		if !r.seen["journal"] {
			headSize += len(lines.Bytes()) + 1
		}
		var err error
		switch {
		case bytes.IndexByte(line, 0) >= 0:
			return textfile.ErrNotText
		case limited.N == 0:
			return textfile.Recording.Exceeded()
		case headSize > int(textfile.Plan):
			err = fmt.Errorf("the plan exceeds the limit of %d MiB", textfile.Plan>>20)
		case len(line) == 0:
		case r.seen["journal"]:
			err = r.readEvent(line)
		case line[0] == '#':
			if r.format < format {
				r.readComment(string(line))
			}
		default:
			err = r.read(number, string(line))
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, clip.Error(err))
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d exceeds the limit of %d MiB", number+1, journalfile.MaxLine>>20)
	}
	return lines.Err()
}

// scanLines is bufio.ScanLines, but a lone carriage return ends a line too.
func scanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if end := bytes.IndexAny(data, "\r\n"); end >= 0 && end+1 < len(data) && data[end] == '\r' && data[end+1] != '\n' {
		return end + 1, data[:end], nil
	}
	return bufio.ScanLines(data, atEOF)
}

func (r *reader) readEvent(line []byte) error {
	switch {
	case line[0] == '#':
	case line[0] != '{':
		return fmt.Errorf("%.60q is not a journal event; put the plan before the hash", line)
	case r.lines.Count == journalfile.MaxEvents:
		return fmt.Errorf("the journal exceeds the limit of %d events", journalfile.MaxEvents)
	default:
		r.lines.Add(line)
	}
	return nil
}

func (r *reader) read(number int, line string) (err error) {
	key, value, err := splitHeader(line)
	if len(r.seen) == 0 && (key != magic || !slices.Contains([]string{"2", "3", "4"}, value)) {
		advice := ""
		if key == magic {
			advice = ". Another version of Fencepost wrote the file, and can replay it"
		}
		return fmt.Errorf(`%.60q must be "%s 4", or version 2 or 3%s`, line, magic, advice)
	}
	if err != nil {
		return err
	}
	if r.seen[key] {
		return fmt.Errorf("%s is given twice", key)
	}
	switch key {
	case magic:
		r.format, err = strconv.Atoi(value)
	case "build":
		r.Build = value
	case "mutant":
		r.Mutant = value
	case "violation":
		r.Violation = value
	case "scenario":
		r.Scenario = value
	case "workload":
		r.Workload, err = scenarios.ParseWorkload(value)
	case "variant":
		r.Variant, err = scenarios.ParseVariant(strings.ReplaceAll(value, " ", ""))
	case "guard":
		r.Guard, err = scenarios.ParseGuard(value)
	case "through":
		r.Through, err = scenarios.ParseThrough(value)
	case "seed":
		if r.Seed, err = strconv.ParseUint(value, 10, 64); err != nil {
			err = fmt.Errorf("seed %.60q must be a whole number from 0 to 18446744073709551615", value)
		}
	case "hash":
		r.Hash = value
	case "journal":
	default:
		r.plan.WriteString(strings.Repeat("\n", number-r.planLine-1) + line + "\n")
		r.planLine = number
		return nil
	}
	r.seen[key] = true
	return err
}

// splitHeader returns the first word of a line, and the rest without quotes and comment.
func splitHeader(line string) (key, value string, err error) {
	if value, is := strings.CutPrefix(line, "workload"); is { // JSON has its own quoting
		value = strings.TrimSpace(value)
		var object json.RawMessage
		if json.NewDecoder(strings.NewReader(value)).Decode(&object) == nil &&
			strings.HasPrefix(strings.TrimSpace(value[len(object):]), "#") {
			value = string(object)
		}
		return "workload", value, nil
	}
	words, err := textfile.Words(line)
	if err != nil {
		return "", "", err
	}
	return words[0], strings.Join(words[1:], " "), nil
}
