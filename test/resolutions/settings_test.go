//go:build long

package resolutions

import "strings"

// A topic has alternative settings for related keys.
type topic struct {
	// suits reports whether the settings are meant for a combination. It is nil if they suit all.
	suits func(*combination) bool
	// choices are separated by bars. A choice may have several settings, which are separated by semicolons.
	choices string
}

func hasClasses(c *combination) bool  { return c.set.hasClasses() }
func hasLabels(c *combination) bool   { return !c.set.hasNumbers() }
func hasNumbers(c *combination) bool  { return c.set.hasNumbers() }
func hasTags(c *combination) bool     { return !c.set.hasClasses() && !c.set.hasNumbers() }
func isBinary(c *combination) bool    { return c.set.isBinary() }
func dataIsFixed(c *combination) bool { return c.dataIsFixed }
func hasWeights(c *combination) bool  { return c.weightsFile != "" || c.dataIsFixed }

// isDivisible leaves out the slow sets, because dividing a set copies it.
func isDivisible(c *combination) bool { return !c.dataIsFixed && !c.set.slow }

// isLarge reports whether a plan may give the data set a larger batch.
func isLarge(c *combination) bool { return c.dataIsFixed || c.set.idx || c.set.isBuiltin() }

var topics = []option[topic]{
	{8, topic{nil, "effort=1 | effort=2 | effort=3 | effort=4"}},
	{6, topic{nil, "optimizer.type=muon | optimizer=muon | optimizer.type=muon; optimizer.lr=0.02 | optimizer.type=muon; optimizer.iterations=4"}},
	{7, topic{nil, "optimizer.type=adam | optimizer.type=adamw | optimizer.type=sgd | optimizer=adamw | optimizer=sgd | optimizer.type=rmsprop; optimizer.lr=0.01 | " +
		"optimizer.type=adam; optimizer.beta1=0.8 | optimizer={type: adamw, lr: 0.002}"}},
	{6, topic{nil, "optimizer.lr=0.01 | optimizer.lr=0.2 | optimizer.lr=0.05; optimizer.momentum=0.9 | optimizer.lr=0.001; optimizer.type=adamw"}},
	{4, topic{nil, "optimizer.momentum=0.8 | optimizer.momentum=0 | optimizer.nesterov=true; optimizer.momentum=0.9 | optimizer.nesterov=true | optimizer.weight_decay=0.001 | " +
		"optimizer.clip_norm=2 | optimizer.decay_biases=true | optimizer.batchnorm_momentum=0.2 | optimizer.bias.lr_factor=2 | average.decay=0.9"}},
	{6, topic{nil, "batch=8 | batch=12 | batch=16 | batch=32 | batch=64 | batch=512"}},
	{6, topic{nil, "epochs=1 | epochs=2 | epochs=3 | epochs=5 | epochs=12 | epochs=60"}},
	{4, topic{nil, "micro_batches=1 | micro_batches=2 | micro_batches=4 | micro_batches=16 | batch=32; micro_batches=2"}},
	{2, topic{nil, "drop_last=true | share_last=true | share_last=false | pack_last=true"}},
	{4, topic{nil, "schedule=cosine | schedule.type=constant | schedule.warmup_steps=1 | schedule.warmup_epochs=1; epochs=4 | schedule.scale_batch=64 | " +
		"schedule={type: step, every: 1}"}},
	{4, topic{nil, "stages=none | stages=[{lr_factor: 0.5}] | stages=[{epochs: 1, freeze: [backbone]}, {lr_factor: 0.1}]"}},
	{5, topic{hasWeights, "model.freeze=backbone | model.freeze=backbone | model.freeze=[] | model.freeze=backbone; augment.shift=2 | " +
		"model.freeze=backbone; model.update_statistics=backbone | model.weights_partial=true"}},
	{1, topic{nil, "model.freeze=backbone | model.freeze=fc | model.init=he | model.init=auto"}},
	{6, topic{nil, "augment.flip=true | augment.flip=false | augment.shift=2 | augment.crop=2 | augment.cutout=4 | augment={} | augment.brightness=0.2 | " +
		"augment.rotate=10 | augment.transforms=[{type: horizontal_flip}] | augment.transforms=[{type: vertical_flip}]"}},
	{2, topic{hasLabels, "augment.mixup=0.2 | augment.resized_crop=0.5; input.resize=28; input.fit=crop"}},
	{6, topic{nil, "input.resize=28 | input.resize=28; input.fit=crop | input.resize=28; input.fit=pad | input.resize=28x42; input.fit=squash | " +
		"input.resize=28; input.fit=crop; input.crop_pct=0.8 | input.resize=28; input.fit=crop; input.filter=bilinear | input.pad=2"}},
	{2, topic{hasWeights, "input.fit=pad | input.fit=squash | input.fit=crop | input.crop_pct=0.8 | input.fit="}},
	{4, topic{nil, "input.normalize=auto | input.normalize=unit | input.normalize=dataset | input.normalize=imagenet | " +
		"input.normalize=custom; input.mean=0.5; input.std=0.2 | input.normalize=range; input.low=-1; input.high=1"}},
	{5, topic{hasClasses, "class_weights=balanced | class_weights=balanced | class_weights=none | sampling=balanced | sampling=balanced | sampling=sequential | " +
		"sampling=weighted; class_shares=[1, 3]"}},
	{2, topic{hasClasses, "label_smoothing=0.05 | label_smoothing=0 | loss=cross-entropy | criterion.reduction=mean"}},
	{14, topic{isBinary, "positive=cat | positive=Dog | loss=binary-cross-entropy | class_weights=[1, 3] | class_weights={Dog: 2}"}},
	{8, topic{hasTags, "class_weights=balanced | thresholds=best | thresholds=significant | loss=binary-cross-entropy | criterion.reduction=mean"}},
	{6, topic{hasNumbers, "loss=squared-error | loss=absolute-error | checkpoint.best=rmse | criterion.reduction=mean"}},
	{4, topic{nil, "early_stop.patience=2 | early_stop.patience=1; early_stop.metric=loss | checkpoint.best=loss | checkpoint.best=none | checkpoint.keep=3"}},
	{2, topic{hasLabels, "evaluation.flip=true | evaluation.flip=false | evaluation.shift=1"}},
	{3, topic{nil, "wire=bf16 | wire.format=fp32 | wire.format=bf16; wire.unit=2 | wire.format=bf16; wire.unit=8 | local_steps=2 | local_steps=4; outer.lr=0.5"}},
	{1, topic{nil, "precision=fp32 | precision=int16 | seed=5 | name=mine"}},
	{5, topic{isDivisible, "data.validation=0.2 | data.validation=0.2 | data.validation=none | data.validation=auto | data.copies=ignore | data.window=1"}},
	{5, topic{isDivisible, "data.folds=2 | data.folds=3 | data.folds=2; model.freeze=backbone"}},
	{1, topic{nil, "input.order=bgr | data.side=40 | model.weights_key=teacher"}},
	// Most jobs refuse these.
	{2, topic{nil, "model.pretrained=true; model=lenet | model.pretrained=true; model.weights=missing/net.pt | positive=fox | class_weights={cat: 2, Cat: 3} | " +
		"model.weights=missing.safetensors"}},
	{2, topic{dataIsFixed, "data.validation=0.2 | data.validation=none | data.folds=3"}},
	{2, topic{nil, "plan_for=1 | plan_for=4 | plan_for=16"}},
}

// plans are drawn for many of the jobs whose data set is large.
const plans = "plan_for=2 | plan_for=4 | plan_for=6 | plan_for=16 | plan_for=64 | plan_for=8; epochs=40 | plan_for=8; optimizer.type=muon | " +
	"plan_for=16; schedule.warmup_steps=900"

// drawChoice returns the settings of one of a topic's choices.
func (c *combination) drawChoice(choices string) []string {
	return strings.Split(oneOf(c.dice, strings.Split(choices, " | ")...), "; ")
}

// drawSettings draws the settings of n topics. A few of them do not suit the combination, so that the
// refusals are recorded too.
func (c *combination) drawSettings(n int) (settings []string) {
	for n > 0 {
		t := weighted(c.dice, topics)
		if t.suits == nil || t.suits(c) || !c.set.slow && c.percent(2) {
			settings = append(settings, c.drawChoice(t.choices)...)
			n--
		}
	}
	return settings
}
