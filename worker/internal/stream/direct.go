package stream

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/cluster/place"
	"convoy/digest"
)

// A Direct reads a set from the place where it lies. After a failure it rests for avoidFor, while
// its callers ask the coordinators. Then it asks where the set is, since it may have moved. It is
// safe for concurrent use.
type Direct struct {
	manifest digest.Sum
	replicas func() []grpc.ClientConnInterface
	allowed  *place.Allowed
	report   func(error)

	lock   sync.Mutex
	at     *place.Place // nil after a failure
	failed time.Time    // zero once a read has succeeded since
}

// Find returns nil if the coordinators store the set. report is told why the place cannot be read,
// and nil once it can be read again.
func Find(ctx context.Context, manifest digest.Sum, replicas func() []grpc.ClientConnInterface, allowed *place.Allowed, report func(error)) (*Direct, error) {
	d := &Direct{manifest: manifest, replicas: replicas, allowed: allowed, report: report}
	name, err := d.where(ctx)
	if err != nil || name == "" {
		return nil, err
	}
	d.open(name)
	return d, nil
}

func (d *Direct) where(ctx context.Context) (string, error) {
	name, err := client.Ask(ctx, d.replicas, firstLimit, func(ctx context.Context, conn grpc.ClientConnInterface) (string, error) {
		reply, err := api.NewPlacesClient(conn).FindSet(ctx, &api.FindSetRequest{ManifestDigest: d.manifest[:]})
		if status.Code(err) == codes.Unimplemented { // with an earlier release, no set lies at a place
			err = nil
		}
		return reply.GetPlace(), err
	})
	if err != nil {
		return "", fmt.Errorf("ask where it lies: %w", err)
	}
	return name, nil
}

func (d *Direct) open(name string) *place.Place {
	at, err := d.allowed.Open(name)
	d.lock.Lock()
	defer d.lock.Unlock()
	d.at = at
	if err != nil {
		d.failed = time.Now()
		d.report(err)
	}
	return at
}

// current returns the place, or nil while d rests.
func (d *Direct) current(ctx context.Context) *place.Place {
	d.lock.Lock()
	at, due := d.at, d.at == nil && time.Since(d.failed) > avoidFor
	if due {
		d.failed = time.Now() // so only this caller asks
	}
	d.lock.Unlock()
	if !due {
		return at
	}
	switch name, err := d.where(ctx); {
	case err != nil:
	case name == "": // it has been uploaded
		d.report(nil)
	default:
		return d.open(name)
	}
	return nil
}

// try reports whether read was called and has succeeded.
func (d *Direct) try(ctx context.Context, read func(*place.Place) error) bool {
	at := d.current(ctx)
	if at == nil {
		return false
	}
	err := read(at)
	d.lock.Lock()
	defer d.lock.Unlock()
	switch {
	case ctx.Err() != nil || d.at != at:
	case err != nil:
		d.at, d.failed = nil, time.Now()
		d.report(err)
	case !d.failed.IsZero():
		d.failed = time.Time{}
		d.report(nil)
	}
	return err == nil
}

// Shard implements client.Shortcut.
func (d *Direct) Shard(ctx context.Context, sha digest.Sum) (b []byte, ok bool) {
	ok = d.try(ctx, func(at *place.Place) (err error) {
		b, err = at.Shard(ctx, sha)
		return err
	})
	return b, ok
}

// Part implements client.Shortcut.
func (d *Direct) Part(ctx context.Context, sha digest.Sum, b []byte, offset int64) bool {
	return d.try(ctx, func(at *place.Place) error { return at.ReadAt(ctx, sha, b, offset) })
}

// fill gives examples their images, as far as it can.
func (d *Direct) fill(ctx context.Context, all []example) {
	var reads errgroup.Group
	reads.SetLimit(place.Requests)
	for k := range all {
		reads.Go(func() error {
			d.try(ctx, func(at *place.Place) (err error) {
				all[k].image, err = at.Image(ctx, all[k].stored)
				return err
			})
			return nil
		})
	}
	_ = reads.Wait() // none fails
}
