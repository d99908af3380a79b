package stream

import (
	"context"

	"convoy/client"
	"convoy/digest"
)

// unwritten is how many examples may wait for the disk. Further ones are not cached.
const unwritten = 512

// A diskCache caches examples under their digests, so that other jobs and other versions of a set find
// them. They lie among the cached shards, and share their limit. A nil one caches nothing.
type diskCache struct {
	store  client.ShardCache
	limit  int64 // bytes; 0: none
	report func(error)
	queue  chan example
}

// get returns a checked image, or nil.
func (d *diskCache) get(sum digest.Sum) []byte {
	image, _ := d.store.Get(sum) // a missing or damaged one is fetched
	return image
}

// put never waits.
func (d *diskCache) put(e example) {
	if d != nil {
		select {
		case d.queue <- e:
		default:
		}
	}
}

// write caches examples until ctx ends and none is left. Listing the cache takes long, so it makes
// room for many examples at a time.
func (d *diskCache) write(ctx context.Context) {
	room, failed := int64(0), true // the first success is reported too
	for {
		var e example
		select {
		case e = <-d.queue:
		case <-ctx.Done():
			if len(d.queue) == 0 {
				return
			}
			continue
		}
		var err error
		size := int64(len(e.image))
		if d.limit > 0 && size > d.limit {
			continue
		} else if d.limit > 0 && size > room {
			room = max(size, d.limit/16)
			err = d.store.Trim(d.limit - room)
		}
		room -= size
		if err == nil {
			err = d.store.Cache(e.stored.Sum, e.image)
		}
		if err != nil || failed {
			d.report(err)
		}
		failed = err != nil
	}
}
