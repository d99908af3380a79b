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

// A store is a folder with a folder for each shelf's key. That has a file for each worker and
// pass, with records that are only appended:
//
//	32 bytes  SHA-256 of the example's stored image
//	          its features
//	uint32    CRC-32C of both, little-endian
//
// Nothing is synced. Several processes may use one store, and any file may be removed at any time.
type store string

const idBytes, checkBytes = len(digest.Sum{}), 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A position is where a record is.
type position struct {
	path   string
	offset int64
}

// recordBytes returns the size of the records of features with so many floats.
func recordBytes(floats int) int { return idBytes + 4*floats + checkBytes }

// author begins the names of the files with a worker's features.
func author(worker string) string { return digest.Of([]byte(worker)).String()[:16] + "-" }

func (s store) path(key digest.Sum, worker string, session uint64) string {
	return filepath.Join(string(s), key.String(), fmt.Sprintf("%s%016x", author(worker), session))
}

// find returns the positions of the wanted images' records, as far as the store has them. The files
// that have some count as used now.
func (s store) find(key digest.Sum, floats int, wanted map[digest.Sum]bool) map[digest.Sum]position {
	found, dir, size := map[digest.Sum]position{}, filepath.Join(string(s), key.String()), recordBytes(floats)
	files, _ := os.ReadDir(dir) // what cannot be read is computed again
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
			if id := digest.Sum(record); wanted[id] && intact(record) {
				found[id], used = position{path, offset}, true
			}
		}
		if f.Close() == nil && used {
			_ = os.Chtimes(path, time.Time{}, time.Now()) // else it is removed earlier
		}
	}
	return found
}

func intact(record []byte) bool {
	end := len(record) - checkBytes
	return crc32.Checksum(record[:end], castagnoli) == binary.LittleEndian.Uint32(record[end:])
}

// appendRecord appends the record of an image's features.
func appendRecord(records []byte, id digest.Sum, values []byte) []byte {
	first := len(records)
	records = append(append(records, id[:]...), values...)
	return binary.LittleEndian.AppendUint32(records, crc32.Checksum(records[first:], castagnoli))
}

// write adds records to a file that only the caller writes, and returns where they begin.
func write(path string, records []byte) (offset int64, err error) {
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

// A reader keeps the file open that it has read last.
type reader struct{ file *os.File }

// read returns an image's features, or nil if their record is gone or damaged.
func (r *reader) read(at position, id digest.Sum, floats int) []byte {
	if r.file == nil || r.file.Name() != at.path {
		r.close()
		if r.file, _ = os.Open(at.path); r.file == nil {
			return nil
		}
	}
	record := make([]byte, recordBytes(floats))
	if _, err := r.file.ReadAt(record, at.offset); err != nil || digest.Sum(record) != id || !intact(record) {
		return nil
	}
	return record[idBytes : len(record)-checkBytes]
}

func (r *reader) close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
}

type file struct {
	path string
	fs.FileInfo
}

// files lists the files of all shelves. It leaves out whatever else the folder has.
func (s store) files() (all []file) {
	shelves, _ := os.ReadDir(string(s)) // it may not exist yet
	for _, shelf := range shelves {
		if _, foreign := digest.Parse(shelf.Name()); foreign != nil {
			continue
		}
		dir := filepath.Join(string(s), shelf.Name())
		entries, _ := os.ReadDir(dir) // another process may have removed it
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				all = append(all, file{filepath.Join(dir, e.Name()), info})
			}
		}
	}
	return all
}

func (f file) remove() error {
	err := os.RemoveAll(f.path)
	_ = os.Remove(filepath.Dir(f.path)) // if it is empty
	return err
}

// trim removes the files that were used least recently, until the others have at most limit bytes.
func (s store) trim(limit int64) (err error) {
	files := s.files()
	slices.SortFunc(files, func(a, b file) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files {
		if limit -= f.Size(); limit < 0 {
			err = errors.Join(err, f.remove())
		}
	}
	return err
}

// drop removes all that a worker has delivered.
func (s store) drop(worker string) (err error) {
	for _, f := range s.files() {
		if strings.HasPrefix(f.Name(), author(worker)) {
			err = errors.Join(err, f.remove())
		}
	}
	return err
}
