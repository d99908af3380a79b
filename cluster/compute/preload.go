package compute

// Preload caches the features of all training examples, as SharedFeatures.Get returns them, for a job whose
// stages all use the same ones. The job then reads no training image. Call it after Keep.
func (c *Computer) Preload(of func(example int) (label int32, values []float32)) {
	for _, sh := range c.feed.store.shelves {
		for i := 0; i < sh.Examples && !sh.Evaluation; i++ {
			label, values := of(i)
			(&SharedFeatures{c: c, shelf: sh}).Put(i, label, values)
		}
	}
}
