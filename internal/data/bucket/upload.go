package bucket

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"convoy/internal/system/objects"
)

const uploads = 16 // at a time; each holds a shard in memory

// An Upload fills a prefix with files. S3 cannot rename a folder, so one file that is written last says
// that the others are complete. Until then the files are leftovers, which the next Upload uses or removes.
type Upload struct {
	to         objects.Address
	client     *objects.Client
	isLeftover func(name string) bool
	ctx        context.Context
	stop       context.CancelCauseFunc
	running    errgroup.Group

	before  map[string]objects.Object // by name
	written sync.Map                  // names
}

// NewUpload returns an error unless all objects at an address are leftovers. Close the result.
func NewUpload(ctx context.Context, address string, isLeftover func(name string) bool) (*Upload, error) {
	path, err := Path(address)
	if err != nil {
		return nil, err
	}
	u := &Upload{to: addressOf(path), isLeftover: isLeftover}
	if u.client, err = connect(ctx); err != nil {
		return nil, err
	}
	if u.before, err = u.leftovers(ctx); err != nil {
		return nil, err
	}
	u.ctx, u.stop = context.WithCancelCause(ctx)
	u.running.SetLimit(uploads)
	return u, nil
}

// leftovers lists the prefix. Any other object is an error.
func (u *Upload) leftovers(ctx context.Context) (map[string]objects.Object, error) {
	all, err := u.client.List(ctx, u.to)
	found := map[string]objects.Object{}
	for _, o := range all {
		switch name := strings.TrimPrefix(o.Key, u.to.Prefix()); {
		case u.isLeftover(name):
			found[name] = o
		case o.Size > 0 || !strings.HasSuffix(o.Key, "/"): // not the marker of a folder
			return nil, fmt.Errorf("%s is not empty: name a prefix that is new or empty", u.to)
		}
	}
	return found, err
}

// Put begins to write a file, whose name has slashes. It keeps content. Its error may be that of an
// earlier file. It is safe for concurrent use.
func (u *Upload) Put(name string, content []byte) error {
	if _, again := u.written.LoadOrStore(name, true); !again {
		u.start(func() error {
			if old, has := u.before[name]; has {
				if sum := md5.Sum(content); old.ETag == hex.EncodeToString(sum[:]) { // as it is unless the bucket uses KMS
					return nil
				}
			}
			return u.client.Put(u.ctx, u.to.Join(name), content)
		})
	}
	return context.Cause(u.ctx)
}

func (u *Upload) start(request func() error) {
	u.running.Go(func() error {
		if err := request(); err != nil {
			u.stop(err)
		}
		return nil
	})
}

func (u *Upload) wait() error { return cmp.Or(u.running.Wait(), context.Cause(u.ctx)) }

// Finish waits for all files, removes the leftovers that are not among them, and writes the last file.
func (u *Upload) Finish(name string, content []byte) error {
	if err := u.wait(); err != nil {
		return err
	}
	there, err := u.leftovers(u.ctx) // another process may have finished first
	if err != nil {
		return err
	}
	for written := range u.written.Range {
		if _, has := there[written.(string)]; !has {
			return fmt.Errorf("%s was removed during the import: import again when nothing else writes there", u.to.Join(written.(string)))
		}
	}
	for _, old := range slices.Sorted(maps.Keys(u.before)) {
		if _, needed := u.written.Load(old); !needed {
			u.start(func() error { return u.client.Delete(u.ctx, u.to.Join(old)) })
		}
	}
	if err := u.wait(); err != nil {
		return err
	}
	return u.client.Put(u.ctx, u.to.Join(name), content)
}

// Close ends the requests that still run.
func (u *Upload) Close() error {
	u.stop(nil)
	return u.running.Wait()
}
