package migrate

import (
	"slices"
	"strings"
)

// DataRules is the value of the key data.rules for a record that lacks it.
const DataRules = 1

// alwaysWritten has the keys that job.File.YAML has written in every release.
var alwaysWritten = strings.Fields(`name model data epochs batch micro_batches seed algorithm loss
	optimizer.lr optimizer.weight_decay optimizer.decay_biases optimizer.clip_norm
	schedule.type schedule.warmup_epochs schedule.warmup_steps schedule.scale_batch
	workers.min workers.max checkpoint.every checkpoint.keep`)

// IsRecord returns the value of the key record for a job file that lacks it: the file is a record if it has all keys
// that Convoy always writes. The job files in a cluster's log lack the key in every release.
func IsRecord(hasKey func(path string) bool) bool {
	return !slices.ContainsFunc(alwaysWritten, func(key string) bool { return !hasKey(key) })
}

// leftOutIfOff has the keys to which a new job may get a default, and that a record leaves out if its job did not
// use them. Every release writes records like that, so that the release before it can read them.
var leftOutIfOff = strings.Fields(`model.init model.freeze input.normalize
	augment.flip augment.shift augment.resized_crop share_last precision thresholds stages
	optimizer.type optimizer.momentum optimizer.nesterov optimizer.batchnorm_momentum optimizer.bias.lr_factor`)

// ImpliedKeys returns the keys that a record sets by leaving them out. Each has its value in job.Default: SGD without
// momentum, the model's own initialisation and normalisation, and no stages, frozen layers or augmentation.
func ImpliedKeys(hasKey func(path string) bool) []string {
	return slices.DeleteFunc(slices.Clone(leftOutIfOff), hasKey)
}
