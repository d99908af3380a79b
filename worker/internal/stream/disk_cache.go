package stream

import (
	"context"

	"convoy/client"
	"convoy/digest"
)

// maxQueuedCacheWrites is how many examples may wait to be written to the disk
// cache. Further examples are not cached, so a slow disk never delays training.
const maxQueuedCacheWrites = 512

// A diskCache stores images on disk under their digests, so that other jobs and
// other versions of a dataset find them. The images share the folder and the
// size limit of the cached shards. One goroutine, runWriter, does all writes. A
// nil *diskCache caches nothing.
type diskCache struct {
	store client.ShardCache
	// maxBytes limits the total size of the disk cache. 0 means no limit.
	maxBytes      int64
	onWriteResult func(error)
	writeQueue    chan fetchedExample
}

// get returns the cached image with the given digest, or nil if the image is
// missing or damaged.
func (d *diskCache) get(imageDigest digest.Sum) []byte {
	// The error is ignored, because the caller downloads an image that is
	// missing from the disk cache or damaged.
	image, _ := d.store.Get(imageDigest)
	return image
}

// enqueueWrite queues an example's image to be written to the disk cache. It
// never blocks: if the queue is full, the image is not cached.
func (d *diskCache) enqueueWrite(e fetchedExample) {
	if d != nil {
		select {
		case d.writeQueue <- e:
		default:
		}
	}
}

// runWriter writes the queued images to the disk cache, until ctx has ended and
// the queue is empty. Eviction must list the whole cache, which is slow, so
// runWriter frees space for many images at a time.
func (d *diskCache) runWriter(ctx context.Context) {
	// failed starts as true, so that the first successful write to the disk
	// cache is reported too.
	freeBytes, failed := int64(0), true
	for {
		var e fetchedExample
		select {
		case e = <-d.writeQueue:
		case <-ctx.Done():
			if len(d.writeQueue) == 0 {
				return
			}
			continue
		}
		var err error
		size := int64(len(e.image))
		if d.maxBytes > 0 && size > d.maxBytes {
			continue
		} else if d.maxBytes > 0 && size > freeBytes {
			freeBytes = max(size, d.maxBytes/16)
			err = d.store.Trim(d.maxBytes - freeBytes)
		}
		freeBytes -= size
		if err == nil {
			err = d.store.Cache(e.imageRef.ImageDigest, e.image)
		}
		if err != nil || failed {
			d.onWriteResult(err)
		}
		failed = err != nil
	}
}
