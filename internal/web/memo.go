package web

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"convoy/internal/system/sleep"
)

const fetchLimit = 2 * time.Minute

// pendingError says that a newer value is on its way.
type pendingError struct {
	last error // of the fetch before, or nil
}

func (pendingError) Error() string { return "the answer is not ready" }

// A memo is a cache shared between requests. It runs at most one fetch per key at a time, and holds
// no lock meanwhile. The zero value is ready to use.
type memo[T any] struct {
	size int // most entries; 0 means 256
	// patience is how long a fetch continues without a caller; 0 means to its end.
	patience time.Duration

	mu      sync.Mutex
	entries map[string]*entry[T]
}

type entry[T any] struct {
	value         T     // of the last fetch that succeeded
	err           error // of the last fetch
	version       any
	expires, used time.Time
	waiting       int           // callers
	fetching      chan struct{} // closed at the end of a fetch; nil if there is none
}

// A fetcher returns a new value, and how long that or its error holds. It must not change old.
type fetcher[T any] func(ctx context.Context, old T) (T, time.Duration, error)

// get returns the value of a key. It fetches one if it has expired or is of another version, which
// must be comparable. On an error it also returns the last good value, if there is one.
//
// If ctx ends first, the error is a pendingError. The fetch continues, with the values of ctx,
// for later calls.
func (m *memo[T]) get(ctx context.Context, key string, version any, fetch fetcher[T]) (value T, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.entry(key)
	if e == nil {
		return value, pendingError{}
	}
	e.used = time.Now()
	for fresh := e.used.Before(e.expires); !fresh || e.version != version; fresh = true {
		if e.fetching == nil {
			e.fetching = make(chan struct{})
			go m.renew(ctx, e, e.value, version, fetch)
		}
		e.waiting++
		ended := m.await(ctx, e.fetching)
		e.waiting, e.used = e.waiting-1, time.Now()
		if !ended {
			return e.value, pendingError{e.err}
		}
	}
	return e.value, e.err
}

// await releases the lock until a fetch or ctx ends. It reports whether the fetch did.
func (m *memo[T]) await(ctx context.Context, fetching <-chan struct{}) bool {
	m.mu.Unlock()
	defer m.mu.Lock()
	select {
	case <-fetching:
		return true
	case <-ctx.Done():
		return false
	}
}

func (m *memo[T]) renew(ctx context.Context, e *entry[T], old T, version any, fetch fetcher[T]) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchLimit)
	defer cancel()
	if m.patience > 0 {
		go m.abandon(ctx, e, cancel)
	}
	value, life, err := fetch.safely(ctx, old)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		e.value = value
	}
	close(e.fetching)
	e.err, e.version, e.expires, e.fetching = err, version, time.Now().Add(life), nil
}

// abandon cancels a fetch once it has had no caller for the memo's patience.
func (m *memo[T]) abandon(ctx context.Context, e *entry[T], cancel func()) {
	for {
		if !sleep.For(ctx, m.patience) {
			return
		}
		m.mu.Lock()
		if e.waiting == 0 && time.Since(e.used) >= m.patience {
			cancel()
		}
		m.mu.Unlock()
	}
}

// safely turns a panic into an error, as net/http does for a handler. The web UI must not crash the
// coordinator that serves it.
func (fetch fetcher[T]) safely(ctx context.Context, old T) (value T, life time.Duration, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			life, err = seldom, fmt.Errorf("the page has a bug: %v: please report it", cause)
		}
	}()
	return fetch(ctx, old)
}

// entry returns a key's entry. A new one may replace the least recently used one. It is nil if the
// memo is full of running fetches.
func (m *memo[T]) entry(key string) *entry[T] {
	if e := m.entries[key]; e != nil {
		return e
	}
	if m.entries == nil {
		m.entries = map[string]*entry[T]{}
	}
	if len(m.entries) >= cmp.Or(m.size, 256) {
		oldest, found := "", false
		for k, e := range m.entries {
			if e.fetching == nil && (!found || e.used.Before(m.entries[oldest].used)) {
				oldest, found = k, true
			}
		}
		if !found {
			return nil
		}
		delete(m.entries, oldest)
	}
	m.entries[key] = new(entry[T])
	return m.entries[key]
}
