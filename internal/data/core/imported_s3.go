package core

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"convoy/digest"
	"convoy/internal/data/store"
)

// s3Shards reads the shards of an imported set in S3, and downloads ahead of a reader that takes them
// in order.
type s3Shards struct {
	files  Files
	dir    store.Dir
	packed bool
	reach  func(at int)
	order  map[digest.Sum]int
}

func newS3Shards(files Files, dir store.Dir, m Manifest) *s3Shards {
	s := &s3Shards{files: files, dir: dir, order: map[digest.Sum]int{}}
	for at, shard := range m.Shards {
		s.order[shard.Digest()] = at
	}
	s.packed = s.list(store.Indexes)
	kind := store.Indexes
	if !s.packed {
		kind = store.Shards
		s.list(kind)
	}
	s.reach = files.Prefetch(len(m.Shards), func(at int) string { return dir.Path(kind, m.Shards[at].Digest()) }, MaxShardBytes)
	return s
}

// list reports whether there are files of a kind. Afterwards they are found without a request.
func (s *s3Shards) list(kind string) bool {
	_, err := s.files.Stat(s.dir.Folder(kind))
	return err == nil
}

func (s *s3Shards) Lacking(m Manifest) []Shard {
	return slices.DeleteFunc(slices.Clone(m.Shards), func(shard Shard) bool {
		if s.packed {
			_, err := s.files.Stat(s.dir.Path(store.Indexes, shard.Digest()))
			return err == nil
		}
		info, err := s.files.Stat(s.dir.Path(store.Shards, shard.Digest()))
		return err == nil && info.Size() == int64(shard.Bytes)
	})
}

func (s *s3Shards) read(sha digest.Sum) ([]byte, error) {
	s.reach(s.order[sha])
	if !s.packed {
		return readBounded(s.files, s.dir.Path(store.Shards, sha), MaxShardBytes)
	}
	x, err := s.index(sha)
	if err != nil {
		return nil, err
	}
	b := make([]byte, x.Size())
	return b, s.readPacked(x, b, 0)
}

func (s *s3Shards) ReadAt(sha digest.Sum, p []byte, offset int64) error {
	if !s.packed {
		return s.readFile(s.dir.Path(store.Shards, sha), p, offset)
	}
	x, err := s.index(sha)
	if err != nil {
		return err
	}
	return s.readPacked(x, p, offset)
}

func (s *s3Shards) index(sha digest.Sum) (store.PackIndex, error) {
	path := s.dir.Path(store.Indexes, sha)
	b, err := readBounded(s.files, path, store.MaxPackIndexBytes)
	x, ok := store.ParsePackIndex(b)
	if err == nil && !ok {
		err = fmt.Errorf("%s is damaged", path)
	}
	return x, err
}

func (s *s3Shards) readPacked(x store.PackIndex, p []byte, offset int64) error {
	spans, err := x.Spans(p, offset)
	s.list(store.Packs)
	path := func(i int) string { return s.dir.Path(store.Packs, spans[i].Pack) }
	reach := s.files.Prefetch(len(spans), path, MaxShardBytes)
	for i := 0; i < len(spans) && err == nil; i++ {
		reach(i)
		err = s.readFile(path(i), spans[i].Into, spans[i].Offset)
	}
	return err
}

func (s *s3Shards) readFile(path string, p []byte, offset int64) error {
	f, err := s.files.Open(path)
	if err != nil {
		return err
	}
	if _, err = f.(io.ReaderAt).ReadAt(p, offset); err == io.EOF {
		err = fmt.Errorf("%s is too short", path)
	}
	return errors.Join(err, f.Close())
}
