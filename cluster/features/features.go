// Package features is the leader's part of an extraction: the pass in which the workers of a job
// compute the outputs of its frozen first layers, each example once.
//
// Workers claim a few examples at a time, so fast ones do more, and the claims of a silent one go
// to the others. Features are stored under the digests of what computed them and of the image.
// So trials of a sweep, later jobs and later versions of a set find them. All of it is a cache
// that only this process knows: after its loss the workers compute the same bits again.
//
// Each epoch is shuffled completely, so a worker that trains needs all features. Several workers get
// them through a swarm (spread.go), and a single one in the answers to its calls.
//
// The key of a feature covers the frozen weights and the preprocessing, so neither the log nor the
// chain needs to know of the cache. To the scheduler, an extraction is a long first step. A
// teacher's pass comes before it, and is divided in the same way. A step computes the features that
// it still lacks.
package features

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/system/host"
)

const (
	// mostFloats limits the features of one example, and mostShelves those of a pass.
	mostFloats, mostShelves = 1 << 16, 8
	// poll is how long a call waits if it has no result.
	poll = 100 * time.Millisecond
	// forgetAfter is how long a pass stays in memory without a call.
	forgetAfter = time.Minute
)

// MaxBytes limits the features in one folder. ImageNet's from ResNet-50 take 11 GB.
const MaxBytes = 16 << 30

// ErrInvalid is wrapped by the error for a request that no worker of this release makes.
var ErrInvalid = errors.New("invalid request")

// An Example is the digest of a stored image, and its label.
type Example struct {
	Image digest.Sum
	Label int
}

// Options set up a Cache.
type Options struct {
	Dir   string // created when it is needed
	Limit int64  // bytes
	// Room returns an error if the disk has no room for so many more bytes.
	Room func(bytes int64) error
	// Examples lists a split of the data set with this manifest.
	Examples func(manifest digest.Sum, split string) ([]Example, error)
}

// A Cache has the stored features and the running passes. It is safe for concurrent use.
type Cache struct {
	o Options

	lock       sync.Mutex // never held during I/O
	passes     map[digest.Sum]*running
	distrusted map[string]string // the incarnation, by worker
	undropped  map[string]bool   // workers whose files may still exist

	writing sync.RWMutex // held for reading during a call, and for writing while files are dropped
}

type running struct {
	// The Cache's lock guards these.
	usedAt  time.Time
	offered offer

	lock  sync.Mutex
	*pass // nil before the first call
}

// New returns a Cache.
func New(o Options) *Cache {
	return &Cache{o: o, passes: map[digest.Sum]*running{}, distrusted: map[string]string{}, undropped: map[string]bool{}}
}

// Distrust refuses the features of a worker's process from now on, and reports whether that is
// news. No later call of Share returns anything that the worker has delivered. It does not wait for the disk.
func (c *Cache) Distrust(worker, incarnation string) (news bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if was, known := c.distrusted[worker]; known && was == incarnation {
		return false
	}
	c.distrusted[worker], c.undropped[worker] = incarnation, true
	return true
}

// Tidy removes the files of distrusted workers, and forgets passes that have ended.
func (c *Cache) Tidy() error {
	c.lock.Lock()
	maps.DeleteFunc(c.passes, func(_ digest.Sum, r *running) bool { return time.Since(r.usedAt) > forgetAfter })
	clean := len(c.undropped) == 0
	c.lock.Unlock()
	if clean {
		return nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	c.lock.Lock()
	workers := maps.Clone(c.undropped)
	c.lock.Unlock()
	for worker := range workers {
		if err := store(c.o.Dir).drop(worker); err != nil {
			return fmt.Errorf("remove the features of %s, which is quarantined: %w", worker, err)
		}
		c.lock.Lock()
		delete(c.undropped, worker)
		clear(c.passes)
		c.lock.Unlock()
	}
	return nil
}

// Share answers a worker of a job with this data set. After an error the worker should go on by itself.
func (c *Cache) Share(ctx context.Context, manifest digest.Sum, req *api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error) {
	if err := c.Tidy(); err != nil {
		return nil, err
	}
	reply, changed, err := c.step(manifest, req)
	if err == nil && len(req.Held)+len(reply.Claimed)+len(reply.Features) == 0 && reply.Done < reply.Total {
		select {
		case <-changed:
		case <-time.After(poll):
		case <-ctx.Done():
		}
	}
	return reply, err
}

// step is Share without waiting. changed is closed when it is worth calling again.
func (c *Cache) step(manifest digest.Sum, req *api.ShareFeaturesRequest) (reply *api.ShareFeaturesResponse, changed <-chan struct{}, err error) {
	c.writing.RLock()
	defer c.writing.RUnlock()
	r, err := c.passOf(manifest, req)
	if err != nil {
		return nil, nil, err
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	if r.pass == nil {
		if r.pass, err = c.begin(manifest, req.Shelves); err != nil {
			return nil, nil, err
		}
	}
	if err := r.check(req); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	reply = &api.ShareFeaturesResponse{Session: r.session, Total: uint32(len(r.examples))}
	if req.Session == r.session {
		reply.Cursor = req.Cursor
	}
	reply.Swarm = req.Download && req.Swarm && c.offersSwarm(r, req.Client)
	if err = r.deliver(req, time.Now()); err == nil && req.Download && !reply.Swarm {
		err = r.download(reply, req.Client)
	}
	r.cut()
	reply.Claimed, reply.Done = r.claim(req, time.Now()), uint32(r.done)
	return reply, r.changed, err
}

// passOf finds a request's pass. Jobs with the same data set and shelves have the same one.
func (c *Cache) passOf(manifest digest.Sum, req *api.ShareFeaturesRequest) (*running, error) {
	if req.Client == 0 || len(req.Shelves) == 0 || len(req.Shelves) > mostShelves {
		return nil, fmt.Errorf("%w: client %d has %d shelves", ErrInvalid, req.Client, len(req.Shelves))
	}
	name := manifest[:]
	for _, sh := range req.Shelves {
		if len(sh.Key) != idBytes || sh.Floats == 0 || sh.Floats > mostFloats {
			return nil, fmt.Errorf("%w: a shelf has a key of %d bytes, and %d floats", ErrInvalid, len(sh.Key), sh.Floats)
		}
		name = fmt.Appendf(name, "%x %q %d ", sh.Key, sh.Split, sh.Floats)
	}
	id := digest.Of(name)
	c.lock.Lock()
	defer c.lock.Unlock()
	if incarnation, is := c.distrusted[req.Worker]; is && incarnation == req.Incarnation {
		return nil, fmt.Errorf("%s is quarantined", req.Worker)
	}
	if c.passes[id] == nil {
		c.passes[id] = &running{}
	}
	c.passes[id].usedAt = time.Now()
	return c.passes[id], nil
}

// begin returns a pass in which the stored features are done, and makes room for the others.
func (c *Cache) begin(manifest digest.Sum, shelves []*api.FeatureShelf) (*pass, error) {
	p := newPass(store(c.o.Dir))
	var all, missing int64
	for _, sh := range shelves {
		examples, err := c.o.Examples(manifest, sh.Split)
		if err != nil {
			return nil, err
		}
		if all += int64(len(examples)) * int64(recordBytes(int(sh.Floats))); all > c.o.Limit {
			return nil, fmt.Errorf("the features take more than the %s of the cache", host.Bytes(c.o.Limit))
		}
		missing += p.add(&shelf{digest.Sum(sh.Key), int(sh.Floats)}, examples)
	}
	p.bytes = all
	if missing == 0 {
		return p, nil
	}
	if err := errors.Join(p.store.trim(c.o.Limit-missing), c.o.Room(missing)); err != nil {
		return nil, err
	}
	return p, nil
}
