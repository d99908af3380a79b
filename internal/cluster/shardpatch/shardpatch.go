// Package shardpatch encodes a dataset shard as a delta against the images that the receiver already
// stores, so that a new version of a dataset transfers only its new images.
//
// Adding one example changes nearly all shards of a dataset, although no other image changes. As in
// rsync (Tridgell and Mackerras, 1996), the receiver lists short hashes of its images
// (ListImageHashes). The sender responds with a patch of references and new bytes
// (ReceiverImageIndex.BuildPatch). The receiver rebuilds the shard (Apply), and verifies it against the
// shard's SHA-256.
//
// The stored format of shards is unaffected, because released programs and digests depend on the exact
// bytes. So coordinators store each version of a dataset in full. A patch refers to stored shards by their
// digests, so it gives access to no data that the gRPC method FetchShard does not.
//
// The tests are in the parent folder:
//
//	go test ./internal/cluster -run Patch
package shardpatch

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
)

// MaxHashListBytesPerImage is the maximum number of bytes that one image adds to the encoded result
// of ListImageHashes.
const MaxHashListBytesPerImage = 12

// maxPatchPieces limits the number of pieces in one patch. Each piece can cause a file read, so the limit
// bounds the I/O that a sender can make the receiver do.
const maxPatchPieces = 1 << 16

func shortImageHash(e core.StoredExample) uint64 { return binary.LittleEndian.Uint64(e.Sum[:]) }

// ListImageHashes returns the size and a short hash of every image in a shard. The receiver sends this list to the
// sender, which can then refer to these images in patches. examples must not be empty.
func ListImageHashes(shard digest.Sum, examples []core.StoredExample) *api.ShardImages {
	list := &api.ShardImages{Sha256: shard[:], Offset: uint32(examples[0].Offset)}
	for _, e := range examples {
		list.Sizes, list.Hashes = append(list.Sizes, uint32(e.Size)), append(list.Hashes, shortImageHash(e))
	}
	return list
}

// ReceiverImageIndex is the sender's index of the images that the receiver already stores. The zero value is an empty
// index. After the last call of AddShardImages, the index is safe for concurrent use.
type ReceiverImageIndex struct {
	shardDigests  [][]byte
	extentsByHash map[uint64]imageExtent
}

// imageExtent is the byte range of an image within one of the receiver's shards. shardIndex is the position
// of that shard in shardDigests.
type imageExtent struct{ shardIndex, offset, size uint32 }

// AddShardImages indexes the images of one of the receiver's shards, as listed by ListImageHashes. If the same image
// occurs several times, the first occurrence is used.
func (k *ReceiverImageIndex) AddShardImages(list *api.ShardImages) {
	if k.extentsByHash == nil {
		k.extentsByHash = map[uint64]imageExtent{}
	}
	at := imageExtent{shardIndex: uint32(len(k.shardDigests)), offset: list.GetOffset()}
	k.shardDigests = append(k.shardDigests, list.GetSha256())
	for i := range min(len(list.GetSizes()), len(list.GetHashes())) {
		at.offset, at.size = at.offset+at.size, list.Sizes[i]
		if _, has := k.extentsByHash[list.Hashes[i]]; !has {
			k.extentsByHash[list.Hashes[i]] = at
		}
	}
}

// BuildPatch encodes a shard's content as references to the receiver's images and as literal bytes for the
// rest. The patch shares the memory of content. If the receiver has none of the images, the patch has no
// base shards and contains the whole content.
func (k *ReceiverImageIndex) BuildPatch(shardDigest digest.Sum, content []byte) *api.Patch {
	patch, bases := &api.Patch{Sha256: shardDigest[:]}, map[uint32]uint32{}
	var examples []core.StoredExample
	if len(k.extentsByHash) > 0 {
		examples, _ = core.ExamplesIn(content) // content that cannot be parsed into examples is sent in full
	}
	coveredBytes := 0 // the length of the prefix of content that the patch's pieces cover so far
	var last *api.PatchPiece
	for _, e := range examples {
		at, has := k.extentsByHash[shortImageHash(e)]
		if !has || int(at.size) != e.Size {
			continue
		}
		base, named := bases[at.shardIndex]
		if !named {
			base, patch.Bases = uint32(len(patch.Bases)), append(patch.Bases, k.shardDigests[at.shardIndex])
			bases[at.shardIndex] = base
		}
		// An image extends the previous piece if it directly follows that piece in both shards.
		followsInContent := last != nil && coveredBytes == e.Offset
		extendsLastPiece := followsInContent && last.Base == base && last.Offset+last.Length == at.offset
		if !extendsLastPiece {
			last = &api.PatchPiece{Data: content[coveredBytes:e.Offset], Base: base, Offset: at.offset}
			patch.Pieces = append(patch.Pieces, last)
		}
		last.Length, coveredBytes = last.Length+at.size, e.Offset+e.Size
	}
	patch.Pieces = append(patch.Pieces, &api.PatchPiece{Data: content[coveredBytes:]})
	return patch
}

// ShouldSendFullShard reports whether the gRPC status code in response to a patch means that the sender should upload
// the complete shard instead.
func ShouldSendFullShard(code codes.Code) bool {
	return code == codes.NotFound || code == codes.InvalidArgument
}

// ErrInvalid is wrapped by the error for a malformed or oversized patch, which no receiver could apply.
var ErrInvalid = errors.New("invalid patch")

// Apply rebuilds a shard from a patch and the base shards in store, and verifies the result against the
// patch's SHA-256. It rejects a patch whose result would exceed maxBytes.
func Apply(patch *api.Patch, store *core.Store, maxBytes int) (digest.Sum, []byte, error) {
	sha, size, err := validatePatch(patch, maxBytes)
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

// validatePatch checks a patch's structure and size limit without reading any shard. It returns the digest
// and the size of the shard that the patch describes.
func validatePatch(patch *api.Patch, maxBytes int) (sha digest.Sum, size int64, _ error) {
	sha, ok := digest.FromBytes(patch.GetSha256())
	if !ok {
		return sha, 0, fmt.Errorf("a digest of %d bytes, want %d", len(patch.GetSha256()), len(sha))
	}
	if n := len(patch.Pieces); n > maxPatchPieces {
		return sha, 0, fmt.Errorf("%d pieces, want at most %d", n, maxPatchPieces)
	}
	for i, p := range patch.Pieces {
		if p.GetLength() > 0 && (int64(p.Base) >= int64(len(patch.Bases)) || len(patch.Bases[p.Base]) != len(sha)) {
			return sha, 0, fmt.Errorf("piece %d names no shard", i)
		}
		size += int64(len(p.GetData())) + int64(p.GetLength())
	}
	if size == 0 || size > int64(maxBytes) {
		return sha, 0, fmt.Errorf("a shard of %d bytes, want 1 to %d", size, maxBytes)
	}
	return sha, size, nil
}
