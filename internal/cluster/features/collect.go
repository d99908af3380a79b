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

// ImageDigestSet is a set of image hashes. To save memory, it keeps only the first 8 bytes of each hash.
type ImageDigestSet map[[8]byte]struct{}

// Add adds an image's hash to the set.
func (set ImageDigestSet) Add(image digest.Sum) { set[[8]byte(image[:])] = struct{}{} }

// DiskUsageBytes returns the total size of the feature files on disk.
func (c *Cache) DiskUsageBytes() (n int64) {
	for _, f := range diskStore(c.opts.Dir).listFiles() {
		n += f.Size()
	}
	return n
}

// CollectGarbage deletes the stored features of all images that are not in the set
// that listNeededImages returns. It calls listNeededImages only if there are
// feature files. Running extraction passes restart from the remaining features.
// If the deletion is interrupted, the next call completes it.
func (c *Cache) CollectGarbage(listNeededImages func() (ImageDigestSet, error)) error {
	c.filesMu.Lock()
	defer c.filesMu.Unlock()
	c.mu.Lock()
	clear(c.passesByID)
	c.mu.Unlock()
	files := diskStore(c.opts.Dir).listFiles()
	if len(files) == 0 {
		return nil
	}
	keep, err := listNeededImages()
	if err != nil {
		return err
	}
	for _, f := range files {
		if keptBytes, failed := f.compact(keep); failed != nil || keptBytes == 0 {
			err = errors.Join(err, f.remove())
		} else {
			_ = os.Chtimes(f.path, time.Time{}, f.ModTime()) // restore the modification time, or LRU eviction would see the file as recently used
		}
	}
	return err
}

// compact moves the records of the images in keep to the front of the file, truncates the file, and returns
// its new size. It works in place, so it needs no free space. A record torn by a crash fails its checksum.
func (f recordFile) compact(keep ImageDigestSet) (keptBytes int64, err error) {
	records, err := os.OpenFile(f.path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, records.Close()) }()
	size, err := detectRecordBytes(records)
	if err != nil {
		return 0, err
	}
	record := make([]byte, size)
	for offset := int64(0); offset+size <= f.Size(); offset += size {
		if _, err := records.ReadAt(record[:imageDigestBytes], offset); err != nil {
			return 0, err
		}
		if _, needed := keep[[8]byte(record)]; !needed {
			continue
		}
		if offset > keptBytes {
			if _, err = records.ReadAt(record, offset); err == nil {
				_, err = records.WriteAt(record, keptBytes)
			}
			if err != nil {
				return 0, err
			}
		}
		keptBytes += size
	}
	return keptBytes, records.Truncate(keptBytes)
}

// detectRecordBytes returns the size of a feature file's records, which the file does not state. The first
// record ends with the first 32-bit word that equals the CRC of all bytes before it.
func detectRecordBytes(records io.Reader) (int64, error) {
	head, err := io.ReadAll(io.LimitReader(records, int64(recordBytes(maxFloatsPerExample))))
	if err != nil {
		return 0, err
	}
	var sum uint32
	for from, end := 0, recordBytes(1)-checksumBytes; end+checksumBytes <= len(head); from, end = end, end+4 {
		if sum = crc32.Update(sum, crc32cTable, head[from:end]); sum == binary.LittleEndian.Uint32(head[end:]) {
			return int64(end + checksumBytes), nil
		}
	}
	return 0, fs.ErrInvalid
}
