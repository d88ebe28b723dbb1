package simdisk

// The content of a file, without its holes. Databases preallocate logs that are mostly empty.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"slices"
	"syscall"
)

const pageSize = 8 * sector

type page = [pageSize]byte

var emptyPage page

// content is empty as a zero value. Every byte from size on is zero.
type content struct {
	size  int64
	pages map[int64]*page // by number; a missing one holds zeros
}

// page must not be written to.
func (c *content) page(number int64) *page {
	if p := c.pages[number]; p != nil {
		return p
	}
	return &emptyPage
}

func (c *content) clone() content {
	twin := content{c.size, make(map[int64]*page, len(c.pages))}
	for number, p := range c.pages {
		twin.pages[number] = new(*p)
	}
	return twin
}

func (c *content) resize(size int64) {
	if size < c.size {
		maps.DeleteFunc(c.pages, func(number int64, _ *page) bool { return number*pageSize >= size })
		if last := c.pages[size/pageSize]; last != nil {
			clear(last[size%pageSize:])
		}
	}
	c.size = size
}

// write needs the data to end within the size.
func (c *content) write(offset int64, data []byte) {
	for len(data) > 0 {
		number, part := offset/pageSize, data[:min(int64(len(data)), pageSize-offset%pageSize)]
		if c.pages[number] == nil && !bytes.Equal(part, emptyPage[:len(part)]) {
			if c.pages == nil {
				c.pages = map[int64]*page{}
			}
			c.pages[number] = new(page)
		}
		if p := c.pages[number]; p != nil {
			copy(p[offset%pageSize:], part)
		}
		offset, data = offset+int64(len(part)), data[len(part):]
	}
}

func (c *content) apply(changes []change) {
	for _, one := range changes {
		c.resize(one.sizeAfter(c.size))
		c.write(one.offset, one.data)
	}
}

// changesFrom returns the sectors in which c differs from another content, in order.
func (c *content) changesFrom(other *content) (writes []change) {
	numbers := slices.AppendSeq(slices.Collect(maps.Keys(c.pages)), maps.Keys(other.pages))
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		start, own, others := number*pageSize, c.page(number), other.page(number)
		for at, length := int64(0), min(pageSize, c.size-start); at < length; at += sector {
			if end := min(at+sector, length); !bytes.Equal(own[at:end], others[at:end]) {
				writes = append(writes, change{start + at, own[at:end]})
			}
		}
	}
	return writes
}

// store turns a file that holds old into one that holds c.
func (c *content) store(file *os.File, old *content) error {
	err := file.Truncate(c.size)
	for _, write := range c.changesFrom(old) {
		if err == nil {
			_, err = file.WriteAt(write.data, write.offset)
		}
	}
	return err
}

// largestUndoable bounds the memory for one file. Its holes do not count.
const largestUndoable = 128 << 20

var errTooLarge = fmt.Errorf("it holds more than %d MiB", largestUndoable>>20)

// readContent moves the file's position.
func readContent(file *os.File) (c content, err error) {
	info, err := file.Stat()
	if err != nil {
		return c, err
	}
	c.size = info.Size()
	buffer := make([]byte, min(c.size, 16*pageSize))
	for at := nextData(file, 0, c.size); at < c.size; at = nextData(file, at+int64(len(buffer)), c.size) {
		n, err := file.ReadAt(buffer, at)
		if err != nil && err != io.EOF {
			return c, err
		}
		if c.write(at, buffer[:n]); len(c.pages) > largestUndoable/pageSize {
			return c, errTooLarge
		}
	}
	return c, nil
}

// nextData skips a hole. Where the file system cannot, the caller reads its zeros.
func nextData(file *os.File, from, size int64) int64 {
	const seekData = 3 // SEEK_DATA
	if from >= size || runtime.GOOS != "linux" {
		return from
	}
	switch at, err := file.Seek(from, seekData); {
	case err == nil:
		return at
	case errors.Is(err, syscall.ENXIO):
		return size
	}
	return from
}

// copySparse copies into an empty file, and keeps the holes.
func copySparse(to, from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	const chunk = 16 * pageSize
	size, buffer := info.Size(), make([]byte, chunk)
	for at := nextData(from, 0, size); at < size; at = nextData(from, at+chunk, size) {
		if _, err := io.CopyBuffer(io.NewOffsetWriter(to, at), io.NewSectionReader(from, at, chunk), buffer); err != nil {
			return err
		}
	}
	return to.Truncate(size)
}
