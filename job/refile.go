package job

import "cmp"

// FileOf returns a job file that gives the recipe r. Settings that a recipe
// does not contain have their defaults: the data's folder, workers,
// checkpoints, audit. A job file has no key for Factors.
func FileOf(r Recipe) File {
	f := Default()
	f.Name, f.Model, f.Auxiliary, f.Layers = r.Model, r.Model, r.Auxiliary, r.Layers
	f.Init = cmp.Or(r.Init, f.Init)
	f.Weights, f.Stages = r.Weights, r.Stages
	f.Data.Name, f.Data.Window, f.Input, f.Augment = r.Data.Name, r.Window, r.Input, r.Augment
	f.Epochs, f.Batch, f.MicroBatches, f.Seed = r.Epochs, r.Batch, r.MicroBatches, r.Seed
	f.Algorithm, f.Precision, f.Loss, f.Optimizer, f.Schedule = r.Algorithm, r.Precision, r.Loss, r.Optimizer, r.Schedule
	f.Wire, f.SimulateComputeMS = Wire{Format: r.Wire, Unit: r.WireUnit}, r.SimulateComputeMS
	f.LabelSmoothing, f.Evaluation, f.EarlyStop = r.LabelSmoothing, r.Evaluation, r.EarlyStop
	f.Data.Validation, f.Data.Background = r.Data.ValShare, r.Data.Photos.Background
	f.LastBatch, f.ClassWeights, f.Sampling = r.LastBatch, r.ClassWeights, r.Sampling
	f.LocalSteps, f.Outer = max(1, r.LocalSteps), r.Outer
	return f
}
