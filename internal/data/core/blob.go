package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/digest"
	"convoy/internal/numeric/threads"
)

// This file has the encoding of blobs, and no other file knows it.
//
// A blob's manifest and shards have the format of a data set's, with pages for examples. The
// pages of the first part are the training split. Those of the other parts are the test split,
// which has one page of zeros if there are none. Zeros fill the last page of a part.
//
// The encoding cannot change: a recipe names the digest of the manifest, and the recipe's hash
// is in the ledger and in the model's file. Older coordinators could not store another encoding
// during an upgrade either.
const (
	// BlobPage is the size of a blob's pages in bytes.
	BlobPage = pageSide * pageSide
	pageSide = 256
	// BlobName is in the manifest of every blob. A data set may have it too: see Manifest.IsBlob.
	BlobName = "state"
)

// ErrBlobSize means that a blob's parts do not have the sizes that its reader expects.
var ErrBlobSize = errors.New("the blob has another size")

// A Blob is a list of byte strings, its parts, such as the weights that a job starts from.
// Like a data set it has a manifest and shards, so the same code stores, sends and repairs both.
type Blob struct {
	encoded *Set
	inStore bool // several goroutines may get its shards
}

// IsBlob reports whether the manifest is a blob's. No job can use a data set that looks like
// one, since a blob has one class and a job needs two. Names never decide the kind.
func (m Manifest) IsBlob() bool {
	return m.Classes == 1 && m.NumberRows == 0 && m.ClassNames == nil && m.Channels == 1 && m.Height == pageSide && m.Width == pageSide
}

// Title names the manifest's content in a message.
func (m Manifest) Title() string {
	if m.IsBlob() {
		return "the weights"
	}
	return "data set " + m.Name
}

// NewBlob returns a blob that refers to the parts, which must not change. Equal parts give equal
// digests.
func NewBlob(first []byte, others ...[]byte) (*Blob, error) {
	about := Manifest{Name: BlobName, Classes: 1, Channels: 1, Height: pageSide, Width: pageSide}
	encoded, err := Import(about, pagesOf(first), pagesOf(others...))
	if err != nil {
		return nil, fmt.Errorf("cut a blob into shards: %w", err)
	}
	return &Blob{encoded: encoded}, nil
}

type pages [][]byte

func pagesOf(parts ...[]byte) (p pages) {
	for _, part := range parts {
		p = slices.AppendSeq(p, slices.Chunk(part, BlobPage))
	}
	if p == nil {
		return pages{nil}
	}
	return p
}

func (p pages) Len() int { return len(p) }

func (p pages) Example(i int, page []byte) int {
	clear(page[copy(page, p[i]):])
	return 0
}

// OpenBlob returns the blob of a manifest. It calls get whenever it needs a shard. get must check
// the shard's digest.
func OpenBlob(m Manifest, get func(sha digest.Sum) ([]byte, error)) (*Blob, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	if !m.IsBlob() {
		return nil, fmt.Errorf("manifest %.8s is that of data set %q, not of a blob", m.Digest(), m.Name)
	}
	return &Blob{encoded: &Set{Manifest: m, stored: func(s Shard) ([]byte, error) { return get(s.Digest()) }}}, nil
}

// Manifest lists the blob's shards. Its digest names the blob in a store and in a recipe.
func (b *Blob) Manifest() Manifest { return b.encoded.Manifest }

// Shard returns the bytes of one of the manifest's shards. The caller owns them.
func (b *Blob) Shard(s Shard) ([]byte, error) { return b.encoded.Shard(s) }

// Read passes the pages of all parts to take, in order. It holds one shard at a time, or a few if it
// can read them from a Store on several cores. A blob does not store where its parts end, so the
// caller gives their number and their common size in bytes.
func (b *Blob) Read(parts, size int, take func(part, page int, content []byte)) error {
	m, each, at := b.Manifest(), (size+BlobPage-1)/BlobPage, 0
	if m.Train != max(1, each) || m.Test != max(1, each*(parts-1)) {
		return ErrBlobSize
	}
	together := 1
	if b.inStore {
		together = min(threads.Cores(), shardsAtOnce(m), 16)
	}
	contents := make([][]byte, together)
	for shards := range slices.Chunk(m.Shards, together) {
		err := threads.For(context.Background(), len(shards), together, func(k int) (err error) {
			if contents[k], err = b.Shard(shards[k]); err == nil && len(contents[k]) != shards[k].Bytes {
				err = fmt.Errorf("shard %.8s has %d bytes, want %d", shards[k].SHA256, len(contents[k]), shards[k].Bytes)
			}
			return err
		})
		if err != nil {
			return err
		}
		for k, shard := range shards {
			for i := 0; i < shard.Count && at < each*parts; i, at = i+1, at+1 {
				page := at % each
				take(at/each, page, contents[k][shard.Offset(i):][:min(BlobPage, size-page*BlobPage)])
			}
		}
	}
	return nil
}
