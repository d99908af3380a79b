package features

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"time"

	"convoy/digest"
)

// Images is a set of images. To save memory it has only the first 8 bytes of their digests.
type Images map[[8]byte]struct{}

// Add adds the image with a digest.
func (all Images) Add(image digest.Sum) { all[[8]byte(image[:])] = struct{}{} }

// Bytes returns the size of the stored features.
func (c *Cache) Bytes() (n int64) {
	for _, f := range store(c.o.Dir).files() {
		n += f.Size()
	}
	return n
}

// Collect removes the features of all images but the needed ones. It calls needed only if there
// are features. Running passes begin again with what is left. If Collect is interrupted, the next
// call completes its work.
func (c *Cache) Collect(needed func() (Images, error)) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.lock.Lock()
	clear(c.passes)
	c.lock.Unlock()
	files := store(c.o.Dir).files()
	if len(files) == 0 {
		return nil
	}
	keep, err := needed()
	if err != nil {
		return err
	}
	for _, f := range files {
		if left, failed := f.compact(keep); failed != nil || left == 0 {
			err = errors.Join(err, f.remove())
		} else {
			_ = os.Chtimes(f.path, time.Time{}, f.ModTime()) // else it counts as used
		}
	}
	return err
}

// compact moves the records of some images to the front of the file, cuts off the rest, and returns
// the bytes that are left. It needs no free space. A record that a crash tears fails its checksum.
func (f file) compact(keep Images) (left int64, err error) {
	records, err := os.OpenFile(f.path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, records.Close()) }()
	size, err := firstRecordBytes(records)
	if err != nil {
		return 0, err
	}
	record := make([]byte, size)
	for at := int64(0); at+size <= f.Size(); at += size {
		if _, err := records.ReadAt(record[:idBytes], at); err != nil {
			return 0, err
		}
		if _, needed := keep[[8]byte(record)]; !needed {
			continue
		}
		if at > left {
			if _, err = records.ReadAt(record, at); err == nil {
				_, err = records.WriteAt(record, left)
			}
			if err != nil {
				return 0, err
			}
		}
		left += size
	}
	return left, records.Truncate(left)
}

// firstRecordBytes returns the size of a file's records, which the file does not state. The first one
// ends with the first word that is the checksum of all before it.
func firstRecordBytes(records io.Reader) (int64, error) {
	head, err := io.ReadAll(io.LimitReader(records, int64(recordBytes(mostFloats))))
	if err != nil {
		return 0, err
	}
	var sum uint32
	for from, end := 0, recordBytes(1)-checkBytes; end+checkBytes <= len(head); from, end = end, end+4 {
		if sum = crc32.Update(sum, castagnoli, head[from:end]); sum == binary.LittleEndian.Uint32(head[end:]) {
			return int64(end + checkBytes), nil
		}
	}
	return 0, fs.ErrInvalid
}
