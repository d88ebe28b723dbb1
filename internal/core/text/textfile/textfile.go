// Package textfile reads the text files that users edit: gate files, fault plans, saved runs, kept
// plans and shard files. It accepts what editors, Git and PowerShell write, up to a size limit.
package textfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// Decode reads UTF-8 or UTF-16, and returns normalized UTF-8.
func Decode(in io.Reader, limit Limit) (string, error) {
	var text strings.Builder
	decoded := io.LimitReader(toUTF8(bufio.NewReader(in)), int64(limit)+1)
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

// toUTF8 also detects UTF-16 without a byte order mark: all our formats begin with ASCII.
func toUTF8(in *bufio.Reader) io.Reader {
	var fallback transform.Transformer = transform.Nop
	switch head, _ := in.Peek(2); {
	case len(head) < 2:
	case head[0] != 0 && head[1] == 0:
		fallback = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case head[0] == 0 && head[1] != 0:
		fallback = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(in, unicode.BOMOverride(fallback))
}

// Normalize removes a byte order mark and converts all line endings to LF.
func Normalize(text string) string {
	text = strings.TrimLeft(text, "\ufeff")
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}
