package data

import (
	"convoy/data/internal/shard"
)

// A StoredExample is the place of an example's image in its shard (Offset and Size, in bytes), its
// Label, and the SHA-256 of that image (Sum). The same image has the same Sum in every set.
type StoredExample = shard.Example

// ExamplesIn lists the examples in the bytes of a shard, whose digest the caller has checked.
func ExamplesIn(content []byte) ([]StoredExample, error) { return shard.Examples(content) }
