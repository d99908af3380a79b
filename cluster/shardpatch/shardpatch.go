// Package shardpatch describes a shard by the images that its receiver already stores.
//
// One new example changes nearly all shards of a set, but no other image. As in rsync (Tridgell and
// Mackerras, 1996), the receiver lists short hashes of what it has, and the sender answers with
// references and new bytes. The shard's SHA-256 then proves the result.
//
// The shards themselves keep their form, because released programs and digests depend on their
// bytes. So coordinators store each version of a set whole. A patch refers to parts of stored
// shards by their digests, so it gives access to nothing that FetchShard does not.
package shardpatch

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/data/core"
	"convoy/digest"
)

// ListedBytes is the most that an image adds to the result of List.
const ListedBytes = 12

// maxPieces bounds the reads of files that one patch causes.
const maxPieces = 1 << 16

func hashOf(e core.StoredExample) uint64 { return binary.LittleEndian.Uint64(e.Sum[:]) }

// List describes all examples of a shard for a sender.
func List(shard digest.Sum, examples []core.StoredExample) *api.ShardImages {
	list := &api.ShardImages{Sha256: shard[:], Offset: uint32(examples[0].Offset)}
	for _, e := range examples {
		list.Sizes, list.Hashes = append(list.Sizes, uint32(e.Size)), append(list.Hashes, hashOf(e))
	}
	return list
}

// Known is the images that a receiver has. The zero value has none. Once all are added, it is safe
// for concurrent use.
type Known struct {
	shards  [][]byte
	extents map[uint64]extent
}

type extent struct{ shard, offset, size uint32 }

// Add takes a result of List. Of equal images the first counts.
func (k *Known) Add(list *api.ShardImages) {
	if k.extents == nil {
		k.extents = map[uint64]extent{}
	}
	at := extent{shard: uint32(len(k.shards)), offset: list.GetOffset()}
	k.shards = append(k.shards, list.GetSha256())
	for i := range min(len(list.GetSizes()), len(list.GetHashes())) {
		at.offset, at.size = at.offset+at.size, list.Sizes[i]
		if _, has := k.extents[list.Hashes[i]]; !has {
			k.extents[list.Hashes[i]] = at
		}
	}
}

// Patch describes a shard's content, and shares its memory. The patch has no bases if none of its
// images is known.
func (k *Known) Patch(sha digest.Sum, content []byte) *api.Patch {
	patch, bases := &api.Patch{Sha256: sha[:]}, map[uint32]uint32{}
	var examples []core.StoredExample
	if len(k.extents) > 0 {
		examples, _ = core.ExamplesIn(content) // what has none is sent whole
	}
	done := 0 // bytes in the pieces
	var last *api.PatchPiece
	for _, e := range examples {
		at, has := k.extents[hashOf(e)]
		if !has || int(at.size) != e.Size {
			continue
		}
		base, named := bases[at.shard]
		if !named {
			base, patch.Bases = uint32(len(patch.Bases)), append(patch.Bases, k.shards[at.shard])
			bases[at.shard] = base
		}
		if last == nil || done != e.Offset || last.Base != base || last.Offset+last.Length != at.offset {
			last = &api.PatchPiece{Data: content[done:e.Offset], Base: base, Offset: at.offset}
			patch.Pieces = append(patch.Pieces, last)
		}
		last.Length, done = last.Length+at.size, e.Offset+e.Size
	}
	patch.Pieces = append(patch.Pieces, &api.PatchPiece{Data: content[done:]})
	return patch
}

// Refused reports whether the answer to a patch asks for the whole shard. Earlier releases take no patches.
func Refused(code codes.Code) bool {
	return code == codes.NotFound || code == codes.InvalidArgument || code == codes.Unimplemented
}

// ErrInvalid is wrapped by the error for a patch that no store can apply.
var ErrInvalid = errors.New("invalid patch")

// Apply returns the checked shard that a patch describes, which may have at most limit bytes.
func Apply(patch *api.Patch, store *core.Store, limit int) (digest.Sum, []byte, error) {
	sha, size, err := check(patch, limit)
	if err != nil {
		return sha, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	content := make([]byte, 0, size)
	for _, p := range patch.Pieces {
		content = append(content, p.Data...)
		if p.Length == 0 {
			continue
		}
		at := len(content)
		content = content[:at+int(p.Length)]
		if err := store.ReadAt(digest.Sum(patch.Bases[p.Base]), content[at:], int64(p.Offset)); err != nil {
			return sha, nil, err
		}
	}
	if digest.Of(content) != sha {
		return sha, nil, errors.New("the result has another digest")
	}
	return sha, content, nil
}

// check returns the digest and the size of a patch's result.
func check(patch *api.Patch, limit int) (sha digest.Sum, size int64, _ error) {
	sha, ok := digest.FromBytes(patch.GetSha256())
	if !ok {
		return sha, 0, fmt.Errorf("a digest of %d bytes, want %d", len(patch.GetSha256()), len(sha))
	}
	if n := len(patch.Pieces); n > maxPieces {
		return sha, 0, fmt.Errorf("%d pieces, want at most %d", n, maxPieces)
	}
	for i, p := range patch.Pieces {
		if p.GetLength() > 0 && (int64(p.Base) >= int64(len(patch.Bases)) || len(patch.Bases[p.Base]) != len(sha)) {
			return sha, 0, fmt.Errorf("piece %d names no shard", i)
		}
		size += int64(len(p.GetData())) + int64(p.GetLength())
	}
	if size == 0 || size > int64(limit) {
		return sha, 0, fmt.Errorf("a shard of %d bytes, want 1 to %d", size, limit)
	}
	return sha, size, nil
}
