package lists

import "sync"

// A Queue is first in, first out, and never blocks. It is safe for concurrent use. The zero value is empty.
type Queue[T any] struct {
	lock  sync.Mutex
	items []T
}

// Push adds an item.
func (q *Queue[T]) Push(item T) {
	q.lock.Lock()
	defer q.lock.Unlock()
	q.items = append(q.items, item)
}

// Pop removes the oldest item, if there is one.
func (q *Queue[T]) Pop() (item T, has bool) {
	q.lock.Lock()
	defer q.lock.Unlock()
	if len(q.items) == 0 {
		return item, false
	}
	item, q.items[0] = q.items[0], item
	q.items = q.items[1:]
	return item, true
}
