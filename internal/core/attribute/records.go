package attribute

// Values that are too long for one attribute. They travel in the test's output and not in a file,
// so go test can still cache a package.

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"testing"
)

// partSize keeps a part within the line that test2json takes for an attribute.
const partSize = 384

// Send sets as many attributes as the JSON of a value needs.
func Send[T any](t testing.TB, key Key, value T) {
	if !UnderGate() {
		return
	}
	data, err := json.Marshal(value)
	if err != nil {
		t.Errorf("cannot hand the result to the gate: %v", err)
	}
	for part := range slices.Chunk(data, partSize) {
		t.Attr(string(key), base64.StdEncoding.EncodeToString(part))
	}
}

// Receive returns the values in the attributes that Send has set. It leaves out a value that is cut
// short, as by the end of the test binary.
func Receive[T any](parts []string) []T {
	var data []byte
	for _, part := range parts {
		decoded, err := base64.StdEncoding.DecodeString(part)
		if err != nil {
			break
		}
		data = append(data, decoded...)
	}
	var values []T
	for decoder := json.NewDecoder(bytes.NewReader(data)); ; {
		var value T
		if decoder.Decode(&value) != nil {
			return values
		}
		values = append(values, value)
	}
}
