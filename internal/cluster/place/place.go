// Package place reads an imported dataset directly from its location, a shared folder or an S3 prefix, so
// that the dataset need not be uploaded to the cluster.
//
// A location has the layout of a data.Store, as an imported dataset and a coordinator's store do. Each
// shard is stored either as one plain file, or as a pack index that points to images in pack files (see
// package store).
//
// A location is not trusted. Each shard is verified against its digest in the dataset's manifest. A single
// image is verified against the digest that a coordinator computed from the verified shard (see package
// shardindex); the location's own pack indexes only say where to look. So a modified file can delay a job,
// but cannot change the job's model.
//
// A job is not trusted either. Each process reads only below the locations that its operator allows, and
// uses only the credentials in its own environment.
//
// Coordinators index the verified shards on demand, and keep only the indexes. Accepting an index from the
// client or the import would save this one pass over the data, but a wrong index could make one dataset
// digest produce two different models. Coordinators also serve the shards and examples of such a dataset,
// so workers and the commands that read data need no access to the location.
//
// Begin with Allowlist.Open in allowlist.go, which returns a DatasetLocation. place.go reads and
// verifies shards and images, and files.go accesses folders and S3.
package place

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/digest"
	"convoy/internal/data/store"
	"convoy/internal/system/objects"
)

// These are the subfolders of a dataset location, for plain shard files, pack files and pack indexes.
const (
	shardsDir      = "shards/"
	packsDir       = "packs/"
	packIndexesDir = "pack-index/"
)

// MaxParallelReads is the number of reads from a dataset location that one task should run in parallel. Parallel
// reads hide the latency of S3 and network file systems; more of them cost memory and connections.
const MaxParallelReads = 8

// A DatasetLocation reads and verifies the shards and images at one dataset location: a shared folder or an S3
// prefix. It is safe for concurrent use.
type DatasetLocation struct {
	PathOrURL string // the location's path or s3:// address, without "." and ".." elements

	files                   fileReader
	lastShardWasPacked      atomic.Bool // the last shard was found in pack files, so that layout is tried first
	digestMismatchesByShard sync.Map    // maps the digest of each shard that failed verification to a digestMismatch
}

// IsPermanentError reports whether an error from this package will persist if the read is retried. It
// returns false for nil, for an unreachable S3 server, and for a cancelled or expired context.
func IsPermanentError(err error) bool {
	if err == nil {
		return false
	}
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	return !errors.Is(err, objects.ErrUnreachable) && !interrupted
}

// A digestMismatch caches the error for a shard that failed verification. Until retryDelay has passed,
// reads return the cached error, so that retrying callers do not download the shard several times a second.
type digestMismatch struct {
	err        error
	detectedAt time.Time
	retryDelay time.Duration
}

// A shard that fails verification is downloaded again with exponential back-off between these two delays.
// The maximum keeps the wait short after a user has restored the file.
const (
	minMismatchRetryDelay = 250 * time.Millisecond
	maxMismatchRetryDelay = 15 * time.Second
)

// ReadShard reads a shard from the dataset location, and verifies its content against the shard's digest.
func (p *DatasetLocation) ReadShard(ctx context.Context, shardDigest digest.Sum) (b []byte, err error) {
	known, _ := p.digestMismatchesByShard.Load(shardDigest)
	last, _ := known.(digestMismatch)
	if time.Since(last.detectedAt) < last.retryDelay {
		return nil, last.err
	}
	var mismatchErr error
	err = p.readPlainOrPacked(func() (err error) {
		if b, err = p.files.readFile(ctx, shardsDir+shardDigest.String(), store.MaxPackIndexBytes); err == nil && digest.Of(b) != shardDigest {
			mismatchErr = changedFileError(p.files.displayPath(shardsDir + shardDigest.String()))
		}
		return err
	}, func() error {
		x, err := p.readPackIndex(ctx, shardDigest)
		if err != nil {
			return err
		}
		b = make([]byte, x.Size())
		if err = p.readFromPacks(ctx, x, b, 0); err == nil && digest.Of(b) != shardDigest {
			mismatchErr = changedFileError(p.files.displayPath(findCorruptFile(x, b, shardDigest)))
		}
		return err
	})
	if mismatchErr != nil {
		err = mismatchErr
		p.digestMismatchesByShard.Store(shardDigest, digestMismatch{err, time.Now(), min(max(minMismatchRetryDelay, 2*last.retryDelay), maxMismatchRetryDelay)})
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// findCorruptFile returns the name of the file to blame when a shard that was assembled from pack files
// has the wrong digest. That is the first pack file with a modified image, or else the pack index.
func findCorruptFile(packIndex store.PackIndex, shard []byte, shardDigest digest.Sum) string {
	rest := shard[len(packIndex.Head):]
	for _, e := range packIndex.Examples {
		if digest.Of(rest[:e.Size]) != e.Sum {
			return packsDir + e.Pack.String()
		}
		rest = rest[e.Size:]
	}
	return packIndexesDir + shardDigest.String()
}

// ReadShardRange fills b with the bytes of a shard, starting at offset. The bytes are not verified, because the
// digest covers only the complete shard.
func (p *DatasetLocation) ReadShardRange(ctx context.Context, shardDigest digest.Sum, b []byte, offset int64) error {
	return p.readPlainOrPacked(func() error { return p.files.readAt(ctx, shardsDir+shardDigest.String(), b, offset) }, func() error {
		x, err := p.readPackIndex(ctx, shardDigest)
		if err != nil {
			return err
		}
		return p.readFromPacks(ctx, x, b, offset)
	})
}

// An ImageRef identifies one example's image within a shard, with the position and the digest that a
// coordinator's trusted index records for the image.
type ImageRef struct {
	ShardDigest  digest.Sum
	IndexInShard int        // the zero-based position of the example within its shard
	Offset, Size int        // the byte range of the example's image within the shard
	ImageDigest  digest.Sum // the SHA-256 of the stored image
}

// ReadImage reads one example's image from the dataset location, and verifies it against the digest in ref.
func (p *DatasetLocation) ReadImage(ctx context.Context, ref ImageRef) ([]byte, error) {
	image := make([]byte, ref.Size)
	read := func(name string, offset int64) error {
		err := p.files.readAt(ctx, name, image, offset)
		if err == nil && digest.Of(image) != ref.ImageDigest {
			err = changedFileError(p.files.displayPath(name))
		}
		return err
	}
	err := p.readPlainOrPacked(func() error { return read(shardsDir+ref.ShardDigest.String(), int64(ref.Offset)) }, func() error {
		index, record := packIndexesDir+ref.ShardDigest.String(), make([]byte, store.PackRecordBytes)
		if err := p.files.readAt(ctx, index, record, store.PackRecordAt(ref.IndexInShard)); err != nil {
			return err
		}
		p.lastShardWasPacked.Store(true)
		packed := store.ParsePackRecord(record)
		if packed.Sum != ref.ImageDigest {
			return changedFileError(p.files.displayPath(index))
		}
		return read(packsDir+packed.Pack.String(), int64(packed.Offset))
	})
	if err != nil {
		return nil, err
	}
	return image, nil
}

// readPlainOrPacked reads a shard in whichever layout the location has: plain reads from the shard's own
// file, and packed reads from pack files. It first tries the layout in which the previous shard was found.
// packed must set p.lastShardWasPacked as soon as it has found the shard's pack index.
func (p *DatasetLocation) readPlainOrPacked(plain, packed func() error) error {
	// A credentials error may also mean a missing file: S3 responds to a request for a missing object with
	// "access denied" if the caller may not list the bucket.
	absent := func(err error) bool { return errors.Is(err, errFileMissing) || errors.Is(err, objects.ErrCredentials) }
	if p.lastShardWasPacked.Load() {
		err := packed()
		if absent(err) && plain() == nil {
			p.lastShardWasPacked.Store(false)
			return nil
		}
		return err
	}
	err := plain()
	if absent(err) {
		if other := packed(); p.lastShardWasPacked.Load() || !absent(other) {
			return other
		}
	}
	return err
}

func (p *DatasetLocation) readPackIndex(ctx context.Context, shardDigest digest.Sum) (store.PackIndex, error) {
	name := packIndexesDir + shardDigest.String()
	b, err := p.files.readFile(ctx, name, store.MaxPackIndexBytes)
	if err != nil {
		return store.PackIndex{}, err
	}
	p.lastShardWasPacked.Store(true)
	x, ok := store.ParsePackIndex(b)
	if !ok {
		return x, changedFileError(p.files.displayPath(name))
	}
	return x, nil
}

func (p *DatasetLocation) readFromPacks(ctx context.Context, packIndex store.PackIndex, b []byte, offset int64) error {
	spans, err := packIndex.Spans(b, offset)
	if err != nil {
		return fmt.Errorf("%d bytes from %d on are not in a shard of %s: %w", len(b), offset, p.PathOrURL, err)
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(MaxParallelReads)
	for _, s := range spans {
		reads.Go(func() error { return p.files.readAt(ctx, packsDir+s.Pack.String(), s.Into, s.Offset) })
	}
	return reads.Wait()
}
