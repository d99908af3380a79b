package prepare

import (
	"context"
	"fmt"
	"sync"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/symmetry"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare/resolve"
)

// mirrorTests gather the facts that say whether a job may mirror its training images.
type mirrorTests struct {
	err error // of reading the images, which is no fault of the job's settings
}

// offerMirrorTests lets the resolver ask for these facts. Each test runs at most once, although the search
// for a plan resolves the job many times.
func (p *preparation) offerMirrorTests(ctx context.Context) error {
	t := &p.mirrorTests
	symmetric := sync.OnceValues(func() (*jobfacts.Symmetry, error) { return testSymmetry(ctx, p.Set) })
	p.resolution.Offer(jobfacts.NeedSymmetry, func(r *resolve.Resolution) (err error) {
		r.Facts.Symmetry, err = symmetric()
		return t.fail(err)
	})
	mirrored := sync.OnceValues(func() (*jobfacts.MirroredClasses, error) { return p.findMirroredClasses(ctx) })
	p.resolution.Offer(jobfacts.NeedMirroredClasses, func(r *resolve.Resolution) (err error) {
		r.Facts.MirroredClasses, err = mirrored()
		return t.fail(err)
	})
	return nil
}

// fail records an error, which may be nil.
func (t *mirrorTests) fail(err error) error {
	if err != nil {
		t.err = fmt.Errorf("test whether the images may be mirrored: %w", err)
	}
	return t.err
}

func testSymmetry(ctx context.Context, set *data.Set) (*jobfacts.Symmetry, error) {
	v, err := symmetry.Test(ctx, set)
	fact := &jobfacts.Symmetry{Symmetric: v.Symmetric}
	if m := set.Manifest; err == nil && v.Class >= 0 {
		fact.Directed = fmt.Sprintf("%s %q", m.Kind().Noun(1), m.NamesOfClasses()[v.Class])
	}
	return fact, err
}

// isCostlyToRead reports whether a test on the job's images would download a large data set.
func (p *preparation) isCostlyToRead() bool {
	m := p.Set.Manifest
	inCluster := (p.held != nil || p.File.Data.Dir == "") && !generated(m.Name)
	return isLargeInS3(p.File, p.Set) || inCluster && m.Bytes() > core.MaxComparedDownload
}

func (p *preparation) findMirroredClasses(ctx context.Context) (*jobfacts.MirroredClasses, error) {
	m := p.Set.Manifest
	if p.isCostlyToRead() {
		return &jobfacts.MirroredClasses{Unread: true}, nil
	}
	pair, found, err := symmetry.MirroredClasses(ctx, p.Set)
	if !found {
		return &jobfacts.MirroredClasses{}, err
	}
	names := m.NamesOfClasses()
	return &jobfacts.MirroredClasses{Pair: []string{names[pair[0]], names[pair[1]]}}, err
}
