package shardstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"convoy/digest"
	"convoy/internal/data/core"
)

// This file stores the offset, label and digest of each example in a coordinator's dataset
// shards. With this index, a single example can be read and verified without reading its whole shard.
//
// Each shard has one index file, which is named after the shard's digest. The file is derived from the
// verified shard, so it is not synced to disk, and is rebuilt if it is missing or damaged. The file has
// one record for each example. All numbers are little-endian.
//
//	uint32    offset, size, label
//	32 bytes  SHA-256 of the stored image
//	uint64    hash that identifies the image in every split (core.StoredExample.ImageHash)
//	uint32    CRC-32C of the shard's digest, the example's number and the rest of the record
//
// Begin with Index.LookupExamples. The tests are in the parent folder:
//
//	go test ./internal/cluster -run TestShardIndex

// These constants give the byte offsets of the image's digest, its hash and the CRC within an index record,
// and the size of a record.
const (
	recordImageDigestOffset = 3 * 4
	recordImageHashOffset   = recordImageDigestOffset + len(digest.Sum{})
	recordChecksumOffset    = recordImageHashOffset + 8
	recordBytes             = recordChecksumOffset + 4
)

// ErrExampleOutOfRange is wrapped by the error for an example number that is out of range for its shard.
var ErrExampleOutOfRange = errors.New("no such example")

// An Index finds single examples within the shards of one store, and builds the index files on demand. It
// is safe for concurrent use.
type Index struct {
	dir   string
	store *Store
	// stripedBuildLocks are striped locks that are held while a shard is read to build its index file. The
	// first byte of the shard's digest selects the lock. So two callers never index the same shard at
	// once, and at most 16 shards are in memory for indexing. The locks are channels so that waiting
	// can be cancelled.
	stripedBuildLocks [16]chan struct{}
}

// NewIndex returns an Index that keeps its files in dir. The folder is created when the first file is written.
func NewIndex(dir string, store *Store) *Index {
	x := &Index{dir: dir, store: store}
	for i := range x.stripedBuildLocks {
		x.stripedBuildLocks[i] = make(chan struct{}, 1)
	}
	return x
}

func (x *Index) indexFilePath(shard digest.Sum) string { return filepath.Join(x.dir, shard.String()) }

// HasIndexFile reports whether an index file exists for the shard. It does not verify the file.
func (x *Index) HasIndexFile(shard digest.Sum) bool {
	_, err := os.Stat(x.indexFilePath(shard))
	return err == nil
}

// WriteIndexFile writes the index file of a shard, whose content the caller must have verified, and returns
// the shard's examples. A failure to write the file is not an error: the next lookup builds the file again.
func (x *Index) WriteIndexFile(shard digest.Sum, content []byte) ([]core.StoredExample, error) {
	all, err := core.ExamplesIn(content)
	if err != nil {
		return nil, fmt.Errorf("shard %.8s: %w", shard, err)
	}
	file := make([]byte, 0, len(all)*recordBytes)
	for i, e := range all {
		for _, v := range []int{e.Offset, e.Size, e.Label} {
			file = binary.LittleEndian.AppendUint32(file, uint32(v))
		}
		file = binary.LittleEndian.AppendUint64(append(file, e.Sum[:]...), e.ImageHash)
		file = binary.LittleEndian.AppendUint32(file, recordChecksum(shard, i, file[i*recordBytes:]))
	}
	if os.MkdirAll(x.dir, 0o755) == nil {
		_ = os.WriteFile(x.indexFilePath(shard), file, 0o644) // readers detect an incomplete file by its length and checksums
	}
	return all, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func recordChecksum(shard digest.Sum, exampleIndex int, record []byte) uint32 {
	return crc32.Update(crc32.Checksum(shard[:], castagnoli)+uint32(exampleIndex), castagnoli, record[:recordChecksumOffset])
}

// LookupExamples returns the index records of the examples at the given positions within a shard. If the index
// file is missing or damaged, it is rebuilt from the shard. If the shard is missing or damaged too,
// the error wraps core.ErrMissing.
func (x *Index) LookupExamples(ctx context.Context, shard digest.Sum, indices []int) ([]core.StoredExample, error) {
	if found, ok := x.readRecords(shard, indices); ok {
		return found, nil
	}
	lock := x.stripedBuildLocks[int(shard[0])%len(x.stripedBuildLocks)]
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if found, ok := x.readRecords(shard, indices); ok {
		return found, nil
	}
	content, err := x.store.ReadShard(ctx, shard)
	if err != nil {
		return nil, err
	}
	all, err := x.WriteIndexFile(shard, content)
	if err != nil {
		return nil, err
	}
	found := make([]core.StoredExample, len(indices))
	for k, i := range indices {
		if i < 0 || i >= len(all) {
			return nil, fmt.Errorf("shard %.8s has %d examples: %w: %d", shard, len(all), ErrExampleOutOfRange, i)
		}
		found[k] = all[i]
	}
	return found, nil
}

// AllExamples returns the index records of all examples in the shard s.
func (x *Index) AllExamples(ctx context.Context, s core.Shard) ([]core.StoredExample, error) {
	indices := make([]int, s.Count)
	for i := range indices {
		indices[i] = i
	}
	return x.LookupExamples(ctx, s.Digest(), indices)
}

// readRecords reads the records at the given positions from a shard's index file. ok is false if the file
// is missing or too short, or if a record fails its checksum.
func (x *Index) readRecords(shard digest.Sum, indices []int) (found []core.StoredExample, ok bool) {
	f, err := os.Open(x.indexFilePath(shard))
	if err != nil {
		return nil, false
	}
	defer func() { ok = f.Close() == nil && ok }()
	for len(indices) > 0 {
		n := 1 // consecutive records are fetched with a single read
		for n < len(indices) && indices[n] == indices[0]+n {
			n++
		}
		records := make([]byte, n*recordBytes)
		if _, err := f.ReadAt(records, int64(indices[0])*int64(recordBytes)); err != nil {
			return nil, false
		}
		for k, i := range indices[:n] {
			record := records[k*recordBytes:]
			number := func(at int) int { return int(binary.LittleEndian.Uint32(record[at:])) }
			if uint32(number(recordChecksumOffset)) != recordChecksum(shard, i, record) {
				return nil, false
			}
			found = append(found, core.StoredExample{
				Offset: number(0), Size: number(4), Label: number(8),
				Sum: digest.Sum(record[recordImageDigestOffset:]), ImageHash: binary.LittleEndian.Uint64(record[recordImageHashOffset:]),
			})
		}
		indices = indices[n:]
	}
	return found, true
}

// RemoveOrphanedFiles deletes the index files of shards that are neither in the local store nor part of a dataset in a
// shared folder or S3.
func (x *Index) RemoveOrphanedFiles() error {
	files, err := os.ReadDir(x.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range files {
		if shard, parseErr := digest.Parse(f.Name()); parseErr == nil && !x.store.Has(shard) && !x.store.IsExternalShard(shard) {
			err = errors.Join(err, os.RemoveAll(x.indexFilePath(shard)))
		}
	}
	return err
}
