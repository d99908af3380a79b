package compute

// PreloadFeatureCache fills the feature cache with the features of all training examples,
// so that the job reads no training image. featuresOf must return the values in
// the layout of SharedFeatures.Get. All training stages of the job must use the
// same features. Call UseFeatureCache first.
func (c *Computer) PreloadFeatureCache(featuresOf func(example int) (label int32, values []float32)) {
	for _, table := range c.loader.featureCache.tables {
		for i := 0; i < table.Examples && !table.Evaluation; i++ {
			label, values := featuresOf(i)
			(&SharedFeatures{computer: c, table: table}).Put(i, label, values)
		}
	}
}
