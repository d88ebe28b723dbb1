// Package textfile reads the text files that users edit: gate files, fault plans, saved runs, kept
// plans and shard files. It accepts what editors, Git and PowerShell write, up to a size limit.
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Limit is the maximum size of a file in bytes.
type Limit int64

const (
	// Config is for YAML, whose parsed form is a hundred times larger than the text.
	Config Limit = 1 << 20
	// Plan is for fault plans and lists.
	Plan Limit = 16 << 20
	// Recording is for saved runs and shard files.
	Recording Limit = 256 << 20
)

func (l Limit) exceeded() error { return fmt.Errorf("file exceeds the limit of %d MiB", l>>20) }

// Read returns the file as Decode does. Errors name the file.
func Read(path string, limit Limit) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > int64(limit) {
		return "", fmt.Errorf("%s: %w", path, limit.exceeded())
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

// Decode reads UTF-8 or UTF-16, and returns normalized UTF-8.
func Decode(in io.Reader, limit Limit) (string, error) {
	var text strings.Builder
	decoded := io.LimitReader(ToUTF8(in), int64(limit)+1)
	if size, err := io.Copy(&text, decoded); err != nil {
		return "", err
	} else if size > int64(limit) {
		return "", limit.exceeded()
	}
	if strings.ContainsRune(text.String(), 0) {
		return "", errors.New("not a text file; save it uncompressed, as UTF-8")
	}
	return Normalize(text.String()), nil
}

// ToUTF8 converts UTF-16 while it is read, and passes UTF-8 on. It also detects UTF-16 without a
// byte order mark: all our formats begin with ASCII.
func ToUTF8(raw io.Reader) io.Reader {
	in := bufio.NewReader(raw)
	switch head, _ := in.Peek(2); {
	case len(head) < 2:
	case string(head) == "\xff\xfe", head[0] != 0 && head[1] == 0:
		return &utf16Reader{in: in, order: binary.LittleEndian}
	case string(head) == "\xfe\xff", head[0] == 0 && head[1] != 0:
		return &utf16Reader{in: in, order: binary.BigEndian}
	}
	return in
}

// utf16Reader converts to UTF-8. What is malformed becomes U+FFFD.
type utf16Reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	decoded bytes.Buffer
}

func (r *utf16Reader) Read(out []byte) (int, error) {
	for r.decoded.Len() < len(out) {
		next, err := r.in.Peek(4)
		if err != nil && err != io.EOF {
			return 0, err
		}
		if len(next) == 0 {
			break
		}
		char, size := utf8.RuneError, min(2, len(next))
		if size == 2 {
			char = rune(r.order.Uint16(next))
		}
		if len(next) == 4 {
			if pair := utf16.DecodeRune(char, rune(r.order.Uint16(next[2:]))); pair != utf8.RuneError {
				char, size = pair, 4
			}
		}
		r.decoded.WriteRune(char)
		_, _ = r.in.Discard(size) // they are buffered
	}
	return r.decoded.Read(out)
}

// Normalize removes a byte order mark and converts all line endings to LF.
func Normalize(text string) string {
	text = strings.TrimLeft(text, "\ufeff")
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}
