package shard

import (
	"context"
	"errors"
	"slices"
	"sort"
)

// A Split reads the examples of one split from their shards. It is a data.Split unless they are
// photos, and is safe for concurrent use.
type Split struct {
	entries []Entry // of the split
	size    int     // of an image that is not a photo
	origin  int     // the index that the entries give to example 0; see Range

	held []*Shard // for each entry; nil if they come from the cache

	records Records // nil unless single examples come from elsewhere

	cache *Cache
	ctx   context.Context // of its loads
	base  int             // the index of the first entry in the cache
}

// Held returns a split of a set whose shards are all in memory.
func Held(shards []*Shard, split string) *Split {
	r := &Split{}
	for _, s := range shards {
		if s.Split == split {
			r.entries, r.held, r.size = append(r.entries, s.Entry), append(r.held, s), s.size
		}
	}
	return r
}

// Split returns a split whose examples are valid until ctx ends. Reading one waits for its shard.
func (c *Cache) Split(ctx context.Context, split string) *Split {
	other := func(e Entry) bool { return e.Split != split }
	base := slices.IndexFunc(c.entries, func(e Entry) bool { return !other(e) })
	return &Split{entries: slices.DeleteFunc(slices.Clone(c.entries), other), size: c.format.Bytes(), cache: c, ctx: ctx, base: base}
}

// Records provides single examples. Its methods must be safe for concurrent use.
type Records interface {
	// Record returns the checked image of example i as it is stored, in the memory of buffer if
	// that is large enough, and its label. The image is empty if it is no longer available.
	Record(split string, i int, buffer []byte) (stored []byte, label int)
	// Labels returns the labels of all examples of a split.
	Labels(ctx context.Context, split string) ([]int32, error)
}

// Streamed returns a split of a set with these shards, whose examples come from records.
func (f Format) Streamed(entries []Entry, split string, records Records) *Split {
	return &Split{entries: slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Split != split }), size: f.Bytes(), records: records}
}

// Len returns the number of examples.
func (r *Split) Len() int {
	if len(r.entries) == 0 {
		return 0
	}
	last := r.entries[len(r.entries)-1]
	return last.First + last.Count - r.origin
}

// Range returns n examples of the split, from first on. They must begin and end with a shard.
func (r *Split) Range(first, n int) *Split {
	part := *r
	low, _ := r.find(first)
	high, _ := r.find(first + n - 1)
	part.entries, part.origin, part.base = r.entries[low:high+1], r.origin+first, r.base+low
	if r.held != nil {
		part.held = r.held[low : high+1]
	}
	return &part
}

// find returns which of the split's shards has example i, and its index there.
func (r *Split) find(i int) (shard, within int) {
	i += r.origin
	k := sort.Search(len(r.entries), func(k int) bool { return r.entries[k].First > i }) - 1
	return k, i - r.entries[k].First
}

// Example writes example i into pixels and returns its label.
func (r *Split) Example(i int, pixels []byte) int {
	_, label := r.Record(i, pixels[:r.size])
	return label
}

// Record returns example i as it is stored, in the memory of buffer if that is large enough. It is
// empty if the split's context has ended.
func (r *Split) Record(i int, buffer []byte) (stored []byte, label int) {
	if r.records != nil {
		return r.records.Record(r.entries[0].Split, r.origin+i, buffer)
	}
	k, i := r.find(i)
	if r.cache != nil {
		return r.cache.record(r.ctx, r.base+k, i, buffer)
	}
	return append(buffer[:0], r.held[k].Image(i)...), r.held[k].Label(i)
}

// Prefetch starts to load example i into the processor's cache, if the split is in memory.
func (r *Split) Prefetch(i int) {
	if r.held != nil {
		k, i := r.find(i)
		Prefetch(r.held[k].Image(i))
	}
}

// Content returns a copy of the shard that has example i.
func (r *Split) Content(i int) ([]byte, error) {
	if r.records != nil {
		return nil, errors.New("a streamed set has no shards")
	}
	k, _ := r.find(i)
	if r.cache == nil {
		return slices.Clone(r.held[k].Content), nil
	}
	s, err := r.cache.Load(r.ctx, r.base+k)
	if err != nil {
		return nil, context.Cause(r.ctx)
	}
	return slices.Clone(s.Content), nil
}

// Labels returns all labels. It loads each shard at most once.
func (r *Split) Labels(ctx context.Context) (labels []int32, err error) {
	if r.records != nil {
		labels, err = r.records.Labels(ctx, r.entries[0].Split)
		if err != nil {
			return nil, err
		}
		return labels[r.origin:min(len(labels), r.origin+r.Len())], nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.cache != nil {
		defer context.AfterFunc(r.ctx, cancel)()
	}
	labels = make([]int32, 0, r.Len())
	for k, e := range r.entries {
		var label func(i int) int
		if r.cache == nil {
			label = r.held[k].Label
		} else if label, err = r.cache.labels(ctx, r.base+k); err != nil {
			return nil, err
		}
		for i := range e.Count {
			labels = append(labels, int32(label(i)))
		}
	}
	return labels, nil
}
