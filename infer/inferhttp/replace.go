package inferhttp

import (
	"sync"

	"convoy/infer"
)

// served is a model with the batches that use it.
type served struct {
	*infer.Model
	about infer.Description
	users sync.WaitGroup
}

// current holds the model for the next batch.
type current struct {
	lock   sync.Mutex
	served *served
}

// take returns the model. Call its users.Done after use.
func (c *current) take() *served {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.served.users.Add(1)
	return c.served
}

// Replace serves another model, which may have other classes and another input, and should have the
// same Threads. No request fails or waits because of it, and each is answered by one of the two
// models. Replace returns when the Handler has finished with the previous one.
func (h *Handler) Replace(m *infer.Model) {
	next := &served{Model: m, about: m.Describe()}
	h.model.lock.Lock()
	previous := h.model.served
	h.model.served = next
	h.model.lock.Unlock()
	previous.users.Wait()
}
