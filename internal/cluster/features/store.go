package features

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"convoy/digest"
)

// A diskStore is the path of a folder with feature files. It has a subfolder for each feature table's key.
// A subfolder has one append-only file for each worker and extraction pass, with records of this format:
//
//	32 bytes  SHA-256 of the example's stored image
//	          the example's features, as float32 values
//	uint32    CRC-32C of both, little-endian
//
// Files are never synced. Several processes may use one store, and any file may be removed at any time.
type diskStore string

// These are the sizes of the fields before and after the features in a record.
const (
	imageDigestBytes = len(digest.Sum{})
	checksumBytes    = 4
)

var crc32cTable = crc32.MakeTable(crc32.Castagnoli)

// A recordLocation is the file and the byte offset of one example's feature record.
type recordLocation struct {
	path   string
	offset int64
}

// recordBytes returns the size on disk of one record with the given number of floats.
func recordBytes(numFloats int) int { return imageDigestBytes + 4*numFloats + checksumBytes }

// workerFilePrefix returns the prefix of the names of all files that hold a worker's features.
func workerFilePrefix(worker string) string { return digest.Of([]byte(worker)).String()[:16] + "-" }

func (s diskStore) filePath(tableKey digest.Sum, worker string, sessionID uint64) string {
	return filepath.Join(string(s), tableKey.String(), fmt.Sprintf("%s%016x", workerFilePrefix(worker), sessionID))
}

// findRecords scans the feature files under key, and returns the location of each wanted image's record. It
// skips damaged records. For LRU eviction, it updates the modification time of each file with a match.
func (s diskStore) findRecords(key digest.Sum, numFloats int, wantedImages map[digest.Sum]bool) map[digest.Sum]recordLocation {
	found, dir, size := map[digest.Sum]recordLocation{}, filepath.Join(string(s), key.String()), recordBytes(numFloats)
	// the error is ignored, because workers compute any features that
	// cannot be read again
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		path, used := filepath.Join(dir, file.Name()), false
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		records, record := bufio.NewReaderSize(f, 1<<20), make([]byte, size)
		for offset := int64(0); ; offset += int64(size) {
			if _, err := io.ReadFull(records, record); err != nil {
				break
			}
			if id := digest.Sum(record); wantedImages[id] && hasValidChecksum(record) {
				found[id], used = recordLocation{path, offset}, true
			}
		}
		if f.Close() == nil && used {
			// if updating the modification time fails, LRU eviction merely deletes
			// the feature file earlier
			_ = os.Chtimes(path, time.Time{}, time.Now())
		}
	}
	return found
}

func hasValidChecksum(record []byte) bool {
	end := len(record) - checksumBytes
	return crc32.Checksum(record[:end], crc32cTable) == binary.LittleEndian.Uint32(record[end:])
}

// appendRecord appends one record to a buffer: the image's hash, its features, and a checksum of both.
func appendRecord(records []byte, imageDigest digest.Sum, values []byte) []byte {
	first := len(records)
	records = append(append(records, imageDigest[:]...), values...)
	return binary.LittleEndian.AppendUint32(records, crc32.Checksum(records[first:], crc32cTable))
}

// appendToFile appends records to a file, and returns the offset of the first one. It creates the file if
// necessary. The caller must be the file's only writer.
func appendToFile(path string, records []byte) (offset int64, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return 0, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	if offset, err = f.Seek(0, io.SeekEnd); err == nil {
		_, err = f.Write(records)
	}
	return offset, errors.Join(err, f.Close())
}

// A recordReader reads single feature records. It keeps the last file open, because consecutive records
// usually lie in the same file.
type recordReader struct{ file *os.File }

// readFeatures returns the features in an image's record, or nil if the record is missing or damaged.
func (r *recordReader) readFeatures(at recordLocation, imageDigest digest.Sum, numFloats int) []byte {
	if r.file == nil || r.file.Name() != at.path {
		r.close()
		if r.file, _ = os.Open(at.path); r.file == nil {
			return nil
		}
	}
	record := make([]byte, recordBytes(numFloats))
	if _, err := r.file.ReadAt(record, at.offset); err != nil || digest.Sum(record) != imageDigest || !hasValidChecksum(record) {
		return nil
	}
	return record[imageDigestBytes : len(record)-checksumBytes]
}

func (r *recordReader) close() {
	if r.file != nil {
		_ = r.file.Close() // the file was only read, so no data can be lost
	}
}

// A recordFile is one feature file on disk, with its size and modification time.
type recordFile struct {
	path string
	fs.FileInfo
}

// listFiles returns the feature files of all tables. It ignores subfolders whose names are not table keys.
func (s diskStore) listFiles() (all []recordFile) {
	// the error is ignored, because the folder of the feature files may not
	// exist yet
	tableDirs, _ := os.ReadDir(string(s))
	for _, tableDir := range tableDirs {
		if _, foreign := digest.Parse(tableDir.Name()); foreign != nil {
			continue
		}
		dir := filepath.Join(string(s), tableDir.Name())
		// the error is ignored, because another process may have removed the
		// feature table's subfolder
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				all = append(all, recordFile{filepath.Join(dir, e.Name()), info})
			}
		}
	}
	return all
}

func (f recordFile) remove() error {
	err := os.RemoveAll(f.path)
	_ = os.Remove(filepath.Dir(f.path)) // removes the table's subfolder only if it is empty
	return err
}

// evictToLimit deletes the least recently used feature files, until the rest take at most limit bytes.
func (s diskStore) evictToLimit(limit int64) (err error) {
	files := s.listFiles()
	slices.SortFunc(files, func(a, b recordFile) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files {
		if limit -= f.Size(); limit < 0 {
			err = errors.Join(err, f.remove())
		}
	}
	return err
}

// removeWorkerFiles deletes all feature files that hold a worker's deliveries.
func (s diskStore) removeWorkerFiles(worker string) (err error) {
	for _, f := range s.listFiles() {
		if strings.HasPrefix(f.Name(), workerFilePrefix(worker)) {
			err = errors.Join(err, f.remove())
		}
	}
	return err
}
