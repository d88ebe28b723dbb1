package simdisk

// Damage to data at rest, which only a checksum and another replica can make up for.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
)

// Damage flips a bit of a file, or cuts the file off, and says what it did. The seed chooses the
// place among the data: a preallocated log is mostly zeros. It returns "" for an empty disk.
func (d *Disk) Damage(seed int, truncate bool) (what string, err error) {
	var image Image
	if d.root == "" {
		return "", nil
	} else if err := image.read(d.root); err != nil {
		return "", err
	}
	files := slices.DeleteFunc(image.entries, func(e imageEntry) bool { return len(e.extents) == 0 || within(e.name, "/tmp") })
	if len(files) == 0 {
		return "", nil
	}
	random := rand.New(rand.NewPCG(uint64(seed), uint64(len(files))))
	chosen := files[random.IntN(len(files))]
	block := chosen.extents[random.IntN(len(chosen.extents))]
	at := random.IntN(len(strings.TrimRight(string(block.data), "\x00")))
	offset, path := block.offset+int64(at), d.root+chosen.name
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrPermission) { // the program has made it read-only
		return "", nil
	} else if err != nil {
		return "", err
	}
	if d.Damaged = true; truncate {
		what, err = fmt.Sprintf("%s is cut off after %d of its %d bytes", chosen.name, offset, chosen.info.Size()), file.Truncate(offset)
	} else {
		what = fmt.Sprintf("a bit of %s is flipped, in byte %d", chosen.name, offset)
		_, err = file.WriteAt([]byte{block.data[at] ^ 1<<random.IntN(8)}, offset)
	}
	return what, errors.Join(err, file.Close(), redate(path, chosen.info.ModTime()))
}
