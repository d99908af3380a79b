package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"convoy/digest"
	"convoy/internal/system/bounded"
)

// index reads the index of a shard. The error wraps ErrMissing if that is missing or damaged.
func (d Dir) index(sha digest.Sum) (PackIndex, error) {
	path := d.Path(Indexes, sha)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return PackIndex{}, ErrMissing
	}
	var b []byte
	if err == nil && info.Size() <= MaxPackIndexBytes {
		b, err = bounded.ReadFile(path, MaxPackIndexBytes)
	}
	x, ok := ParsePackIndex(b)
	if err == nil && !ok {
		err = fmt.Errorf("%s is damaged, so its shard is %w", path, ErrMissing)
	}
	return x, err
}

// packedSize is Size for a shard in packs.
func (d Dir) packedSize(sha digest.Sum) int64 {
	x, err := d.index(sha)
	if err != nil {
		return -1
	}
	sizes := map[digest.Sum]int64{}
	for _, e := range x.Examples {
		if sizes[e.Pack] == 0 {
			sizes[e.Pack] = d.Size(Packs, e.Pack)
		}
		if sizes[e.Pack] < int64(e.Offset)+int64(e.Size) {
			return -1
		}
	}
	return x.Size()
}

// getPacked is Get for a shard in packs. It removes no pack, since other shards have images there.
func (d Dir) getPacked(sha digest.Sum) ([]byte, error) {
	b, err := d.Unpack(sha)
	if err == nil && digest.Of(b) != sha {
		err = fmt.Errorf("a file in %s is damaged, so the shard is %w: import the data set again", d.Folder(Packs), ErrMissing)
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// Unpack assembles a shard from packs. It does not check the result.
func (d Dir) Unpack(sha digest.Sum) ([]byte, error) {
	x, err := d.index(sha)
	if err != nil {
		return nil, err
	}
	b := make([]byte, x.Size())
	return b, d.readPacked(x, b, 0)
}

// readPacked fills p with the bytes of x's shard from offset on.
func (d Dir) readPacked(x PackIndex, p []byte, offset int64) error {
	spans, err := x.Spans(p, offset)
	for _, s := range spans {
		path := d.Path(Packs, s.Pack)
		if err := readFileAt(path, s.Into, s.Offset); errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) {
			return fmt.Errorf("%s is missing or too short, so its shard is %w", path, ErrMissing)
		} else if err != nil {
			return err
		}
	}
	return err
}
