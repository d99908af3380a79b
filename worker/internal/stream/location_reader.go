package stream

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/cluster/place"
)

// A DirectDatasetReader reads a dataset directly from its location, a shared folder
// or S3 prefix. After a failure it reads nothing for failedSourceBackoff, and its
// callers fetch the data from the coordinators instead. It then asks a
// coordinator for the location again, because the dataset may have moved. It is
// safe for concurrent use.
type DirectDatasetReader struct {
	manifestDigest   digest.Sum
	coordinatorConns func() []grpc.ClientConnInterface
	allowedLocations *place.Allowlist
	onReadResult     func(error)

	mu sync.Mutex
	// location is the dataset's open folder or S3 prefix. It is nil after a
	// failure, until the location is opened again.
	location *place.DatasetLocation
	// failedAt is when the dataset's location last failed or was retried. It is
	// zero if a read has succeeded since.
	failedAt time.Time
}

// NewDirectDatasetReader returns a reader for the shared folder or S3 prefix of a
// dataset, or nil if the coordinators store the dataset themselves.
// onReadResult is called with the error when the location cannot be read, and
// with nil when it can be read again.
func NewDirectDatasetReader(ctx context.Context, manifest digest.Sum, coordinatorConns func() []grpc.ClientConnInterface, allowed *place.Allowlist, onReadResult func(error)) (*DirectDatasetReader, error) {
	r := &DirectDatasetReader{manifestDigest: manifest, coordinatorConns: coordinatorConns, allowedLocations: allowed, onReadResult: onReadResult}
	name, err := r.queryLocation(ctx)
	if err != nil || name == "" {
		return nil, err
	}
	r.openLocation(name)
	return r, nil
}

func (r *DirectDatasetReader) queryLocation(ctx context.Context) (string, error) {
	name, err := client.Ask(ctx, r.coordinatorConns, initialCallTimeout, func(ctx context.Context, conn grpc.ClientConnInterface) (string, error) {
		reply, err := api.NewPlacesClient(conn).FindSet(ctx, &api.FindSetRequest{ManifestDigest: r.manifestDigest[:]})
		return reply.GetPlace(), err
	})
	if err != nil {
		return "", fmt.Errorf("ask where it lies: %w", err)
	}
	return name, nil
}

func (r *DirectDatasetReader) openLocation(name string) *place.DatasetLocation {
	location, err := r.allowedLocations.Open(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.location = location
	if err != nil {
		r.failedAt = time.Now()
		r.onReadResult(err)
	}
	return location
}

// locationUnlessBackingOff returns the dataset's open folder or S3 prefix, or nil during
// the backoff after a failure. When the backoff has passed, it asks a
// coordinator for the location and opens it again.
func (r *DirectDatasetReader) locationUnlessBackingOff(ctx context.Context) *place.DatasetLocation {
	r.mu.Lock()
	location, retryDue := r.location, r.location == nil && time.Since(r.failedAt) > failedSourceBackoff
	if retryDue {
		// Restart the backoff, so that only this goroutine asks the
		// coordinators for the dataset's location.
		r.failedAt = time.Now()
	}
	r.mu.Unlock()
	if !retryDue {
		return location
	}
	switch name, err := r.queryLocation(ctx); {
	case err != nil:
	case name == "":
		// The dataset has been uploaded to the coordinators in the meantime, so
		// the warning about its unreadable location is cleared.
		r.onReadResult(nil)
	default:
		return r.openLocation(name)
	}
	return nil
}

// tryRead calls read with the dataset's folder or S3 prefix, and reports
// whether the read succeeded. A failure starts a backoff, during which tryRead
// returns false without calling read.
func (r *DirectDatasetReader) tryRead(ctx context.Context, read func(*place.DatasetLocation) error) bool {
	location := r.locationUnlessBackingOff(ctx)
	if location == nil {
		return false
	}
	err := read(location)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil || r.location != location:
	case err != nil:
		r.location, r.failedAt = nil, time.Now()
		r.onReadResult(err)
	case !r.failedAt.IsZero():
		r.failedAt = time.Time{}
		r.onReadResult(nil)
	}
	return err == nil
}

// Shard reads and verifies a whole shard from the dataset's folder or S3
// prefix, and reports whether it succeeded. It implements client.Shortcut.
func (r *DirectDatasetReader) Shard(ctx context.Context, sha digest.Sum) (b []byte, ok bool) {
	ok = r.tryRead(ctx, func(location *place.DatasetLocation) (err error) {
		b, err = location.ReadShard(ctx, sha)
		return err
	})
	return b, ok
}

// Part fills b with the bytes of a shard from offset on, reading from the
// dataset's folder or S3 prefix. It reports whether it succeeded, and
// implements client.Shortcut.
func (r *DirectDatasetReader) Part(ctx context.Context, sha digest.Sum, b []byte, offset int64) bool {
	return r.tryRead(ctx, func(location *place.DatasetLocation) error { return location.ReadShardRange(ctx, sha, b, offset) })
}

// readImages reads the examples' images concurrently from the dataset's folder
// or S3 prefix. An example whose read fails is left without an image.
func (r *DirectDatasetReader) readImages(ctx context.Context, examples []fetchedExample) {
	var reads errgroup.Group
	reads.SetLimit(place.MaxParallelReads)
	for k := range examples {
		reads.Go(func() error {
			r.tryRead(ctx, func(location *place.DatasetLocation) (err error) {
				examples[k].image, err = location.ReadImage(ctx, examples[k].imageRef)
				return err
			})
			return nil
		})
	}
	_ = reads.Wait() // the image-reading goroutines always return a nil error
}
