package core

import (
	"context"
	"os"

	"convoy/digest"
	"convoy/internal/data/shard"
	"convoy/internal/data/store"
	"convoy/internal/lists"
)

// A StoredExample is the place of an example's image in its shard (Offset and Size, in bytes), its
// Label, the SHA-256 of those bytes (Sum), and a hash that the image has in every split (ImageHash).
type StoredExample = shard.Example

// ExamplesIn lists the examples in the bytes of a shard, whose digest the caller has checked.
func ExamplesIn(content []byte) ([]StoredExample, error) { return shard.Examples(content) }

// Records provides the examples of a set one by one, as a worker fetches them. Record returns an
// example's stored image and its label, and Labels all labels of a split.
type Records = shard.Records

// FromRecords returns the set of a checked manifest, whose examples come from records. They are
// valid until life ends.
func FromRecords(life context.Context, m Manifest, records Records) *Set {
	entries := lists.Map(m.Shards, Shard.entry)
	set := setOf(m, func(split string) *shard.Split { return m.format().Streamed(entries, split, records) })
	set.life = life
	return set
}

// Cache is like Put for content that can be fetched again, such as a stored image. It neither
// checks the digest nor waits for the disk: Get removes what a crash has damaged.
func (s *Store) Cache(sha digest.Sum, b []byte) error {
	return os.WriteFile(s.dir.Path(store.Shards, sha), b, 0o666)
}
