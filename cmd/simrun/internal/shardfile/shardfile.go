// Package shardfile reads the files of simrun merge. A shard grows with its search, and no part of
// it can be left out, so the size limit only keeps other files from filling the memory.
package shardfile

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"regexp"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// ReadAll is textfile.ReadAll, but also reads a file beyond the limit if it is a whole shard.
func ReadAll(paths []string, limit textfile.Limit) ([]textfile.File, error) {
	var files []textfile.File
	for _, path := range paths {
		if text, ok := readOversized(path, limit); ok {
			files = append(files, textfile.File{Path: path, Text: text})
			continue
		}
		read, err := textfile.ReadAll([]string{path}, limit)
		if err != nil {
			return nil, err
		}
		files = append(files, read...)
	}
	return files, nil
}

// shardStart matches the first field of a shard of explore or stress, after a byte order mark.
var shardStart = regexp.MustCompile(`^(\x{feff}?)\{\s*"(?:Version|Stress)":`)

func readOversized(path string, limit textfile.Limit) (text string, ok bool) {
	if info, err := os.Stat(path); err != nil || info.Size() <= int64(limit) {
		return "", false
	}
	file, err := os.Open(path)
	if err != nil {
		return "", false
	}
	defer file.Close()
	in := bufio.NewReader(textfile.ToUTF8(file))
	head, _ := in.Peek(64)
	start := shardStart.FindSubmatch(head)
	if start == nil {
		return "", false
	}
	_, _ = in.Discard(len(start[1])) // it is buffered

	decoder := json.NewDecoder(in) // stops at the first byte that is not JSON
	var shard json.RawMessage
	if err := decoder.Decode(&shard); err != nil {
		return "", false
	}
	if _, err := decoder.Token(); err != io.EOF {
		return "", false
	}
	return string(shard), true
}
