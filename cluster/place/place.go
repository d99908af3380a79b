// Package place reads a data set where it lies: in a shared folder or in S3. A place has the layout
// of a data.Store, as an imported set and a coordinator's store have, with shards or with packs.
//
// A place is not trusted. A shard is compared with its digest in the manifest. A single image is
// compared with the digest that a coordinator took from the checked shard (package shardindex); a
// place's own indexes only say where to look. So a changed file can delay a job, but not change its
// model.
//
// A job is not trusted either. Each process reads only below the places that its operator allows, and
// with the credentials of its own environment.
//
// Coordinators index the checked shards as they are asked for, and keep only the indexes. An index
// from the client or the import would spare them this one pass, but could give one digest two
// models. Coordinators also serve such a set's shards and examples, so older workers and all
// commands that read data need no access to the place.
package place

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/data/packs"
	"convoy/digest"
	"convoy/internal/system/objects"
)

// These are the folders of a store.
const shardsIn, packsIn, indexesIn = "shards/", "packs/", "pack-index/"

// Requests is how many reads should run at a time for one task, to hide their latency.
const Requests = 8

// A Place is safe for concurrent use.
type Place struct {
	Name string // without . and ..

	files  files
	packed atomic.Bool // the last shard that was found is in packs
	wrong  sync.Map    // a verdict for each shard that had other content
}

// Lasting reports whether an error of this package will not pass by waiting.
func Lasting(err error) bool {
	return err != nil && !errors.Is(err, objects.ErrUnreachable) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}

// A verdict keeps callers that try again from downloading a changed shard several times a second.
type verdict struct {
	err   error
	at    time.Time
	pause time.Duration
}

const firstPause, longestPause = 250 * time.Millisecond, 15 * time.Second

// Shard returns a checked shard.
func (p *Place) Shard(ctx context.Context, sha digest.Sum) (b []byte, err error) {
	known, _ := p.wrong.Load(sha)
	last, _ := known.(verdict)
	if time.Since(last.at) < last.pause {
		return nil, last.err
	}
	var differs error
	err = p.either(func() (err error) {
		if b, err = p.files.read(ctx, shardsIn+sha.String(), packs.MaxBytes); err == nil && digest.Of(b) != sha {
			differs = changed(p.files.path(shardsIn + sha.String()))
		}
		return err
	}, func() error {
		x, err := p.index(ctx, sha)
		if err != nil {
			return err
		}
		b = make([]byte, x.Size())
		if err = p.readPacked(ctx, x, b, 0); err == nil && digest.Of(b) != sha {
			differs = changed(p.files.path(culprit(x, b, sha)))
		}
		return err
	})
	if differs != nil {
		err = differs
		p.wrong.Store(sha, verdict{err, time.Now(), min(max(firstPause, 2*last.pause), longestPause)})
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// culprit returns the file that has made a shard from packs wrong.
func culprit(x packs.Index, shard []byte, sha digest.Sum) string {
	rest := shard[len(x.Head):]
	for _, e := range x.Examples {
		if digest.Of(rest[:e.Size]) != e.Sum {
			return packsIn + e.Pack.String()
		}
		rest = rest[e.Size:]
	}
	return indexesIn + sha.String()
}

// ReadAt fills b with the bytes of a shard from offset on. It cannot check them.
func (p *Place) ReadAt(ctx context.Context, sha digest.Sum, b []byte, offset int64) error {
	return p.either(func() error { return p.files.readAt(ctx, shardsIn+sha.String(), b, offset) }, func() error {
		x, err := p.index(ctx, sha)
		if err != nil {
			return err
		}
		return p.readPacked(ctx, x, b, offset)
	})
}

// An Example is one of a shard's examples, as a coordinator's index has it.
type Example struct {
	Shard        digest.Sum
	Number       int // counted from the shard's first
	Offset, Size int // of its image in the shard
	Sum          digest.Sum
}

// Image returns the checked image of an example.
func (p *Place) Image(ctx context.Context, e Example) ([]byte, error) {
	image := make([]byte, e.Size)
	read := func(name string, offset int64) error {
		err := p.files.readAt(ctx, name, image, offset)
		if err == nil && digest.Of(image) != e.Sum {
			err = changed(p.files.path(name))
		}
		return err
	}
	err := p.either(func() error { return read(shardsIn+e.Shard.String(), int64(e.Offset)) }, func() error {
		index, record := indexesIn+e.Shard.String(), make([]byte, packs.RecordBytes)
		if err := p.files.readAt(ctx, index, record, packs.RecordAt(e.Number)); err != nil {
			return err
		}
		p.packed.Store(true)
		packed := packs.ParseRecord(record)
		if packed.Sum != e.Sum {
			return changed(p.files.path(index))
		}
		return read(packsIn+packed.Pack.String(), int64(packed.Offset))
	})
	if err != nil {
		return nil, err
	}
	return image, nil
}

// either reads a shard from its own file or from packs, and first as the last one was found. packed
// sets p.packed once it has found the index.
func (p *Place) either(own, packed func() error) error {
	// S3 denies a missing object to those who may not list the bucket.
	absent := func(err error) bool { return errors.Is(err, errMissing) || errors.Is(err, objects.ErrCredentials) }
	if p.packed.Load() {
		err := packed()
		if absent(err) && own() == nil {
			p.packed.Store(false)
			return nil
		}
		return err
	}
	err := own()
	if absent(err) {
		if other := packed(); p.packed.Load() || !absent(other) {
			return other
		}
	}
	return err
}

func (p *Place) index(ctx context.Context, sha digest.Sum) (packs.Index, error) {
	name := indexesIn + sha.String()
	b, err := p.files.read(ctx, name, packs.MaxBytes)
	if err != nil {
		return packs.Index{}, err
	}
	p.packed.Store(true)
	x, ok := packs.Parse(b)
	if !ok {
		return x, changed(p.files.path(name))
	}
	return x, nil
}

func (p *Place) readPacked(ctx context.Context, x packs.Index, b []byte, offset int64) error {
	spans, err := x.Spans(b, offset)
	if err != nil {
		return fmt.Errorf("%d bytes from %d on are not in a shard of %s: %w", len(b), offset, p.Name, err)
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(Requests)
	for _, s := range spans {
		reads.Go(func() error { return p.files.readAt(ctx, packsIn+s.Pack.String(), s.Into, s.Offset) })
	}
	return reads.Wait()
}
