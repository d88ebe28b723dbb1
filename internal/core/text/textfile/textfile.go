// Package textfile reads the text files that users edit: gate files, fault plans, saved runs, kept
// plans and shard files. It accepts what editors, Git and PowerShell write, up to a size limit.
package textfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf16"
)

// Limit is the maximum size of a file in bytes.
type Limit int64

const (
	// Config is for YAML, whose parsed form is a hundred times larger than the text.
	Config Limit = 1 << 20
	// Plan is for fault plans and lists.
	Plan Limit = 16 << 20
	// Recording is for saved runs and shard files.
	Recording Limit = 1 << 30
)

// Exceeded is the error about a file that is larger.
func (l Limit) Exceeded() error { return fmt.Errorf("file exceeds the limit of %d MiB", l>>20) }

// Read returns the file as Decode does. Errors name the file.
func Read(path string, limit Limit) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > int64(limit) {
		return "", fmt.Errorf("%s: %w", path, limit.Exceeded())
	}
	text, err := Decode(file, limit)
	if _, named := errors.AsType[*fs.PathError](err); err != nil && !named {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return text, err
}

// File is a file that has been read. A pipe can be read only once.
type File struct{ Path, Text string }

// ReadAll is Read for several files.
func ReadAll(paths []string, limit Limit) ([]File, error) {
	var files []File
	for _, path := range paths {
		text, err := Read(path, limit)
		if err != nil {
			return nil, err
		}
		files = append(files, File{Path: path, Text: text})
	}
	return files, nil
}

// ErrNotText is the error about a file that has a NUL.
var ErrNotText = errors.New("not a text file; save it uncompressed, as UTF-8")

// Decode reads UTF-8, or UTF-16 with a byte order mark, and returns normalized UTF-8.
func Decode(in io.Reader, limit Limit) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	if err != nil {
		return "", err
	}
	if len(raw) > int(limit) {
		return "", limit.Exceeded()
	}
	text := string(raw)
	if order, marked := byteOrders[text[:min(2, len(text))]]; marked {
		units := make([]uint16, len(raw)/2)
		_, _ = binary.Decode(raw, order, units) // they fit
		text = string(utf16.Decode(units))
	}
	if strings.ContainsRune(text, 0) {
		return "", ErrNotText
	}
	return Normalize(text), nil
}

var byteOrders = map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian}

// Normalize removes a byte order mark and converts all line endings to LF.
func Normalize(text string) string {
	text = strings.TrimLeft(text, "\ufeff")
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}
