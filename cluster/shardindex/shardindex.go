// Package shardindex keeps the offset, label and digest of each example of a coordinator's shards.
// With them single examples can be read and checked without reading their shards.
//
// The index of a shard is a file that is named like the shard. It is derived from the checked
// shard, so it is not synced, and is made again if it is missing or damaged. It has a record for
// each example. All numbers are little-endian.
//
//	uint32    offset, size, label
//	32 bytes  SHA-256 of the stored image
//	uint32    CRC-32C of the shard's digest, the example's number and the rest of the record
package shardindex

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"convoy/cluster/shardstore"
	"convoy/data/core"
	"convoy/digest"
)

const (
	sumAt       = 3 * 4
	checkAt     = sumAt + len(digest.Sum{})
	recordBytes = checkAt + 4
)

// ErrNoExample is wrapped by the error for an example beyond the end of its shard.
var ErrNoExample = errors.New("no such example")

// An Index serves the shards of one store. It is safe for concurrent use.
type Index struct {
	dir   string
	store *shardstore.Store
	// turns keep callers from reading the same shard at the same time, and bound their memory. A
	// shard's first byte chooses one.
	turns [16]chan struct{}
}

// New returns the index that is kept in dir. The folder is created when it is first needed.
func New(dir string, store *shardstore.Store) *Index {
	x := &Index{dir: dir, store: store}
	for i := range x.turns {
		x.turns[i] = make(chan struct{}, 1)
	}
	return x
}

func (x *Index) path(shard digest.Sum) string { return filepath.Join(x.dir, shard.String()) }

// Has reports whether a shard has an index.
func (x *Index) Has(shard digest.Sum) bool {
	_, err := os.Stat(x.path(shard))
	return err == nil
}

// Add indexes the checked content of a shard. If the file cannot be written, it still returns
// the examples, and the next reader tries again.
func (x *Index) Add(shard digest.Sum, content []byte) ([]core.StoredExample, error) {
	all, err := core.ExamplesIn(content)
	if err != nil {
		return nil, fmt.Errorf("shard %.8s: %w", shard, err)
	}
	file := make([]byte, 0, len(all)*recordBytes)
	for i, e := range all {
		for _, v := range []int{e.Offset, e.Size, e.Label} {
			file = binary.LittleEndian.AppendUint32(file, uint32(v))
		}
		file = append(file, e.Sum[:]...)
		file = binary.LittleEndian.AppendUint32(file, checksum(shard, i, file[i*recordBytes:]))
	}
	if os.MkdirAll(x.dir, 0o755) == nil {
		_ = os.WriteFile(x.path(shard), file, 0o644) // readers detect a part of it
	}
	return all, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(shard digest.Sum, i int, record []byte) uint32 {
	return crc32.Update(crc32.Checksum(shard[:], castagnoli)+uint32(i), castagnoli, record[:checkAt])
}

// Examples returns some examples of a shard, counted from its first. If the shard is needed for
// that and is missing or damaged, the error wraps core.ErrMissing.
func (x *Index) Examples(ctx context.Context, shard digest.Sum, which []int) ([]core.StoredExample, error) {
	if found, ok := x.read(shard, which); ok {
		return found, nil
	}
	turn := x.turns[int(shard[0])%len(x.turns)]
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if found, ok := x.read(shard, which); ok {
		return found, nil
	}
	content, err := x.store.Shard(ctx, shard)
	if err != nil {
		return nil, err
	}
	all, err := x.Add(shard, content)
	if err != nil {
		return nil, err
	}
	found := make([]core.StoredExample, len(which))
	for k, i := range which {
		if i < 0 || i >= len(all) {
			return nil, fmt.Errorf("shard %.8s has %d examples: %w: %d", shard, len(all), ErrNoExample, i)
		}
		found[k] = all[i]
	}
	return found, nil
}

// All returns all examples of a shard that a manifest lists.
func (x *Index) All(ctx context.Context, s core.Shard) ([]core.StoredExample, error) {
	which := make([]int, s.Count)
	for i := range which {
		which[i] = i
	}
	return x.Examples(ctx, s.Digest(), which)
}

// read reports false unless the file has intact records of these examples.
func (x *Index) read(shard digest.Sum, which []int) (found []core.StoredExample, ok bool) {
	f, err := os.Open(x.path(shard))
	if err != nil {
		return nil, false
	}
	defer func() { ok = f.Close() == nil && ok }()
	for len(which) > 0 {
		n := 1 // adjacent records are read together
		for n < len(which) && which[n] == which[0]+n {
			n++
		}
		records := make([]byte, n*recordBytes)
		if _, err := f.ReadAt(records, int64(which[0])*int64(recordBytes)); err != nil {
			return nil, false
		}
		for k, i := range which[:n] {
			record := records[k*recordBytes:]
			number := func(at int) int { return int(binary.LittleEndian.Uint32(record[at:])) }
			if uint32(number(checkAt)) != checksum(shard, i, record) {
				return nil, false
			}
			found = append(found, core.StoredExample{Offset: number(0), Size: number(4), Label: number(8), Sum: digest.Sum(record[sumAt:])})
		}
		which = which[n:]
	}
	return found, true
}

// Tidy removes the indexes of shards that are neither in the store nor at a place.
func (x *Index) Tidy() error {
	files, err := os.ReadDir(x.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range files {
		if shard, foreign := digest.Parse(f.Name()); foreign == nil && !x.store.Has(shard) && !x.store.Placed(shard) {
			err = errors.Join(err, os.RemoveAll(x.path(shard)))
		}
	}
	return err
}
