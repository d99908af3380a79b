package job

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/numeric/measure"
)

// keys lists all keys of a job file. A row has the path, the field, the valid values and the
// meaning. The reference of job files is made from it.
var keys = []key{
	textKey("name", func(f *File) *string { return &f.Name }, checkName, "name of the job: lower-case letters, digits, dots, dashes and underscores").or("the model's name"),
	textKey("model.name", func(f *File) *string { return &f.Model }, checkModel, "a model by name, such as resnet18 or vgg11/4").or("required, or model.layers, or as published weights say"),
	boolKey("model.auxiliary", func(f *File) *bool { return &f.Auxiliary }, "also train the model's auxiliary classifiers"),
	textKey("model.init", func(f *File) *string { return &f.Init }, func(f *File) error { return checkInit(f.Init) }, "initial weights; auto is the model's own method, else Xavier's").of(inits...).or(byModel(InitAuto)),
	customKey("model.layers", "list of layers", nil, setLayers, checkLayers, "the network, layer by layer; the last layer gives one value for each class"),
	textKey("data.name", func(f *File) *string { return &f.Data.Name }, checkDataName, "a data set by name, such as digits").or("required, or data.dir"),
	pathKey("data.dir", func(f *File) *string { return &f.Data.Dir }, noCheck, "the folder of the data set's files; searched in the current folder, then beside the job file"),
	wholeKey("data.window", func(f *File) *int { return &f.Data.Window }, 0, maxDataWindow, "shuffles examples within this many shards; 0 shuffles all"),
	textKey("data.test_split", func(f *File) *string { return &f.Data.TestSplit }, checkTestSplit, "which part of a folder has the test examples: test, val or a subfolder's name").or("test"),
	customKey("data.validation", "a share, auto or none", func(f *File) any { return f.Data.Validation.String() }, setValidation, checkValidation, "sets this share of each class aside as the validation split; auto takes the set's own, if it has one"),
	textKey("data.background", func(f *File) *string { return &f.Data.Background }, checkBackground, "the colour behind transparent pixels of a folder's images").of(backgrounds[1:]...).or("white"),
	pathKey("data.labels", func(f *File) *string { return &f.Data.Table.Path }, noCheck, "the table with the images' labels; none takes the folders' names").or("found beside the images"),
	columnKey("data.file_column", func(f *File) *string { return &f.Data.Table.FileColumn }, "the table's column of images").or("as found"),
	columnsKey("data.label_column", func(f *File) *string { return &f.Data.Table.LabelColumn }, "its column of labels, or one for each class").or("as found"),
	columnKey("data.split_column", func(f *File) *string { return &f.Data.Table.SplitColumn }, "its column of splits").or("as found"),
	textKey("data.label_separator", func(f *File) *string { return &f.Data.Table.Separator }, checkSeparator, "between several labels in a cell: a sign, space or none").or("as found"),
	wordKey("data.copies", func(f *File) *string { return &f.Data.Copies }, []string{CopiesTogether, CopiesIgnore}, "whether equal images stay in one split").or(CopiesTogether),
	customKey("input.resize", "a side, or HEIGHTxWIDTH", func(f *File) any { return f.Input.resize() }, setResize, checkResize, "resizes images to this many pixels; 0 keeps their size"),
	wholeKey("input.pad", func(f *File) *int { return &f.Input.Pad }, 0, maxPad, "black pixels on every side of the resized image"),
	textKey("input.normalize", func(f *File) *string { return &f.Input.Normalize }, func(f *File) error { return checkNormalize(f.Input.Normalize) }, "how pixels become floats: the model's own way, ÷ 255, by the mean and deviation of the data set or of ImageNet, by input.mean and input.std, or from input.low to input.high").of(normalizations...).or(byModel(NormalizeAuto)),
	floatKey("input.low", func(f *File) *float32 { return &f.Input.Low }, bounds{finite, "such as 0"}, "the value of a black pixel with normalize: range"),
	floatKey("input.high", func(f *File) *float32 { return &f.Input.High }, bounds{finite, "such as 1"}, "the value of a white pixel with normalize: range"),
	channelsKey("input.mean", func(f *File) *[3]float32 { return &f.Input.Mean }, channelMean, "with normalize: custom, is subtracted from pixel ÷ 255; in the order of input.order"),
	channelsKey("input.std", func(f *File) *[3]float32 { return &f.Input.Std }, channelDeviation, "with normalize: custom, divides the difference"),
	wordKey("input.order", func(f *File) *string { return &f.Input.Order }, orders, "order of the colours in the network's input").or(OrderRGB),
	wordKey("input.fit", func(f *File) *string { return &f.Input.Fit }, fits, "keeps photos in their proportions, and then takes their centre, adds black bars or stretches them").or("squashed at import"),
	wordKey("input.filter", func(f *File) *string { return &f.Input.Filter }, filters, "how input.fit resizes, as in Pillow").or(FilterBilinear),
	floatKey("input.crop_pct", func(f *File) *float32 { return &f.Input.CropPct }, cropShare, "input.fit resizes to input.resize ÷ crop_pct and takes the centre, as in timm").or("1"),
	wordKey("input.crop_rounding", func(f *File) *string { return &f.Input.CropRounding }, roundings, "where a centre lies between two pixels: as in timm, or as in Transformers").or(RoundEven),
	customKey("augment.flip", "true, false or alternate", func(f *File) any { return f.Augment.flip() }, setFlip, checkFlip, "mirrors half of the examples; alternate mirrors each one in every second epoch"),
	wholeKey("augment.crop", func(f *File) *int { return &f.Augment.Crop }, 0, maxPad, "moves the image by up to this many pixels each way, and fills with black"),
	wholeKey("augment.shift", func(f *File) *int { return &f.Augment.Shift }, 0, maxPad, "like augment.crop, but repeats the image's edge"),
	floatKey("augment.brightness", func(f *File) *float32 { return &f.Augment.Brightness }, jitter, "b multiplies the brightness by a random factor from max(0, 1−b) to 1+b"),
	floatKey("augment.contrast", func(f *File) *float32 { return &f.Augment.Contrast }, jitter, "b multiplies the contrast by a random factor from max(0, 1−b) to 1+b"),
	floatKey("augment.saturation", func(f *File) *float32 { return &f.Augment.Saturation }, jitter, "b multiplies the saturation by a random factor from max(0, 1−b) to 1+b"),
	wholeKey("augment.cutout", func(f *File) *int { return &f.Augment.Cutout }, 0, maxInputSide, "side of a random square that is filled with the mean colour"),
	floatKey("augment.resized_crop", func(f *File) *float32 { return &f.Augment.ResizedCrop }, areaShare, "resizes a random box with at least this share of the image's area, such as 0.08; 0 does not"),
	floatKey("augment.rotate", func(f *File) *float32 { return &f.Augment.Rotate }, degrees, "turns the image by up to this many degrees either way, and fills with black"),
	boolKey("augment.trivial", func(f *File) *bool { return &f.Augment.Trivial }, "TrivialAugment: one of 14 changes of shape or colour, with a random strength"),
	floatKey("augment.mixup", func(f *File) *float32 { return &f.Augment.Mixup }, alpha, "blends two examples and their labels; the α of the shares' Beta distribution, such as 0.2"),
	floatKey("augment.cutmix", func(f *File) *float32 { return &f.Augment.Cutmix }, alpha, "like augment.mixup, but pastes a box of one example into the other; α such as 1"),
	wholeKey("epochs", func(f *File) *int { return &f.Epochs }, 1, maxCount, "passes over the training examples").or("3; with weights 3 to 12, by the data set's size"),
	wholeKey("batch", func(f *File) *int { return &f.Batch }, 1, maxCount, "examples of a step").or("256, less for small data sets or with weights"),
	fieldKey("micro_batches", fmt.Sprint("power of two from 1 to ", maxMicroBatches), func(f *File) *int { return &f.MicroBatches }, wholeNumber, func(f *File) error { return checkMicroBatches(f.MicroBatches) }, "slices of a batch that workers share; batch normalisation measures each separately").or("8, fewer for small batches with batch normalisation"),
	boolKey("drop_last", func(f *File) *bool { return &f.LastBatch.Drop }, "leaves out an epoch's last batch if it is not full"),
	boolKey("share_last", func(f *File) *bool { return &f.LastBatch.Share }, "an epoch's last 8 steps share their examples evenly, in full micro-batches").or("true if a small last batch would harm batch normalisation"),
	fieldKey("seed", wholeKind(0, maxCount), func(f *File) *uint64 { return &f.Seed }, seedOf, noCheck, "seed of everything random"),
	textKey("algorithm", func(f *File) *string { return &f.Algorithm }, func(f *File) error { return checkAlgorithm(f.Algorithm) }, "for convolutions: the fastest for each shape, or the sums of the definition").of(AlgorithmAuto, AlgorithmDirect),
	textKey("loss", func(f *File) *string { return &f.Loss }, func(f *File) error { return checkLoss(f.Loss) }, "what training minimises; auto is the model's own").of(losses...),
	floatKey("label_smoothing", func(f *File) *float32 { return &f.LabelSmoothing }, fraction, "share of the target that cross-entropy spreads over all classes"),
	customKey("class_weights", "none, balanced or a mapping", func(f *File) any { return f.ClassWeights.String() }, setClassWeights, checkClassWeights, "weights in training's loss, such as {cat: 10}"),
	wordKey("sampling", func(f *File) *string { return &f.Sampling }, []string{SamplingUniform, SamplingBalanced}, "balanced draws all classes equally often"),
	boolKey("evaluation.flip", func(f *File) *bool { return &f.Evaluation.Flip }, "averages the outputs with those of each view's mirror image"),
	wholeKey("evaluation.shift", func(f *File) *int { return &f.Evaluation.Shift }, 0, maxPad, "adds two views, moved up and down the diagonal by this many pixels"),
	textKey("evaluation.views", func(f *File) *string { return &f.Evaluation.Views }, checkViews, "which epochs' evaluations use the views; last excludes early_stop").of(ViewsAlways, ViewsLast),
	wholeKey("early_stop.patience", func(f *File) *int { return &f.EarlyStop.Patience }, 0, maxCount, "finishes after this many epochs in a row without an improvement; 0 never does"),
	floatKey("early_stop.min_delta", func(f *File) *float32 { return &f.EarlyStop.MinDelta }, notNegative, "an improvement must be larger than this; for accuracy, 0.01 is one percentage point"),
	textKey("early_stop.metric", func(f *File) *string { return &f.EarlyStop.Metric }, checkStopMetric, "what must improve on the validation examples, or else the test examples").of(measure.Names()...).or(leading),
	textKey("optimizer.type", func(f *File) *string { return &f.Optimizer.Type }, noCheck, "the update rule, as in PyTorch").of(OptimizerSGD, OptimizerAdam, OptimizerAdamW).or("sgd; adamw with weights"), // optim.Check knows the types
	floatKey("optimizer.lr", func(f *File) *float32 { return &f.Optimizer.LR }, positive, "learning rate; giving it turns off the model's other defaults, but not those for published weights").or("the model's; 0.001 for Adam and AdamW"),
	floatKey("optimizer.momentum", func(f *File) *float32 { return &f.Optimizer.Momentum }, fraction, "SGD: share of the velocity that each step keeps").or(byModel("0")),
	boolKey("optimizer.nesterov", func(f *File) *bool { return &f.Optimizer.Nesterov }, "SGD: looks ahead along the velocity; needs a momentum"),
	floatKey("optimizer.weight_decay", func(f *File) *float32 { return &f.Optimizer.WeightDecay }, notNegative, "pulls parameters towards 0").or("0; 0.01 for AdamW"),
	boolKey("optimizer.decay_biases", func(f *File) *bool { return &f.Optimizer.DecayBiases }, "false: only weights decay, not biases or scales"),
	floatKey("optimizer.clip_norm", func(f *File) *float32 { return &f.Optimizer.ClipNorm }, bounds{notNegative.contain, "above 0, or 0 for no clipping"}, "largest norm of the whole gradient").or(byModel("0")),
	optionalKey("optimizer.beta1", func(f *File) *Optional { return &f.Optimizer.Beta1 }, fraction, "Adam and AdamW: decay of the mean gradient"),
	optionalKey("optimizer.beta2", func(f *File) *Optional { return &f.Optimizer.Beta2 }, fraction, "Adam and AdamW: decay of the mean squared gradient"),
	optionalKey("optimizer.epsilon", func(f *File) *Optional { return &f.Optimizer.Epsilon }, positive, "Adam and AdamW: added to the denominator"),
	optionalKey("optimizer.bias.lr_factor", func(f *File) *Optional { return &f.Optimizer.Bias.LRFactor }, notNegative, "multiplies the learning rate of biases, including those of normalisations"),
	optionalKey("optimizer.bias.weight_decay", func(f *File) *Optional { return &f.Optimizer.Bias.WeightDecay }, notNegative, "decay of biases, whatever decay_biases says").or("as decay_biases says"),
	optionalKey("optimizer.scale.lr_factor", func(f *File) *Optional { return &f.Optimizer.Scale.LRFactor }, notNegative, "multiplies the learning rate of the factors of normalisation and subsampling"),
	optionalKey("optimizer.scale.weight_decay", func(f *File) *Optional { return &f.Optimizer.Scale.WeightDecay }, notNegative, "decay of those factors, whatever decay_biases says").or("as decay_biases says"),
	floatKey("average.decay", func(f *File) *float32 { return &f.Optimizer.Average.Decay }, fraction, "evaluates and saves an exponential average of the weights over about 1/(1 − decay) updates; 0 keeps none"),
	wholeKey("average.ramp", func(f *File) *int { return &f.Optimizer.Average.Ramp }, 0, maxRamp, "multiplies the decay by (step ÷ steps)^ramp, so that the average follows the weights closely at first"),
	boolKey("average.lookahead", func(f *File) *bool { return &f.Optimizer.Average.Lookahead }, "sets the weights to the average after each of its updates"),
	wholeKey("average.every", func(f *File) *int { return &f.Optimizer.Average.Every }, 0, maxCount, "training steps between updates of the average").or("1"),
	textKey("schedule.type", func(f *File) *string { return &f.Schedule.Type }, checkScheduleType, "how the learning rate changes").of(schedules...).or(byModel(ScheduleConstant)),
	customKey("schedule.milestones", "list of epochs", nil, setMilestones, checkMilestones, "step: multiplies the learning rate by gamma after each of these epochs"),
	wholeKey("schedule.every", func(f *File) *int { return &f.Schedule.Every }, 0, maxCount, "step: multiplies the learning rate by gamma every N epochs"),
	floatKey("schedule.gamma", func(f *File) *float32 { return &f.Schedule.Gamma }, bounds{func(v float32) bool { return v > 0 && v <= 1 }, "above 0 and at most 1"}, "step: the factor"),
	floatKey("schedule.final_lr", func(f *File) *float32 { return &f.Schedule.FinalLR }, notNegative, "cosine and linear: the learning rate at the end"),
	wholeKey("schedule.warmup_epochs", func(f *File) *int { return &f.Schedule.WarmupEpochs }, 0, maxCount, "epochs in which the learning rate first rises linearly"),
	wholeKey("schedule.warmup_steps", func(f *File) *int { return &f.Schedule.WarmupSteps }, 0, maxCount, "the warm-up in training steps, instead of epochs"),
	wholeKey("schedule.scale_batch", func(f *File) *int { return &f.Schedule.ScaleBatch }, 0, maxCount, "multiplies the learning rate by batch ÷ scale_batch; 0 does not"),
	optionalKey("schedule.warmup_from", func(f *File) *Optional { return &f.Schedule.WarmupFrom }, fraction, "share of the learning rate at which the warm-up starts").or("1 ÷ (warm-up steps + 1)"),
	customKey("stages", "list of stages, or none", nil, setStages, checkStages, "parts of the job, each with its own frozen layers, statistics and rates; schedule and optimizer begin again in each"),
	wholeKey("local_steps", func(f *File) *int { return &f.LocalSteps }, 1, maxLocalSteps, "steps that each micro-batch takes by itself between two exchanges; changes the model"),
	optionalKey("outer.lr", func(f *File) *Optional { return &f.Outer.LR }, positive, "local_steps: multiplies a round's mean change").or("0.7"),
	optionalKey("outer.momentum", func(f *File) *Optional { return &f.Outer.Momentum }, fraction, "local_steps: Nesterov's momentum between rounds").or("0.85"),
	textKey("wire.format", func(f *File) *string { return &f.Wire.Format }, func(f *File) error { return checkWireFormat(f.Wire.Format) }, "format of gradients on the network; bf16 halves their bytes and changes the model").of(WireFloat32, WireBFloat16),
	wholeKey("wire.unit", func(f *File) *int { return &f.Wire.Unit }, 0, maxMicroBatches, "bf16: micro-batches in the smallest sum that is sent, a power of two").or("1"),
	wholeKey("simulate_compute_ms", func(f *File) *int { return &f.SimulateComputeMS }, 0, int(MaxSimulate.Milliseconds()), "for measuring clusters: workers sleep this long instead of computing"),
	wholeKey("workers.min", func(f *File) *int { return &f.Workers.Min }, 1, maxWorkers, "workers to wait for before the first step"),
	wholeKey("workers.max", func(f *File) *int { return &f.Workers.Max }, 0, maxWorkers, "workers to use at most; 0 is any number"),
	wholeKey("checkpoint.every", func(f *File) *int { return &f.Checkpoint.Every }, 0, maxCount, "training steps between checkpoints; 0 is the end of each epoch"),
	wholeKey("checkpoint.keep", func(f *File) *int { return &f.Checkpoint.Keep }, 1, 1<<16, "checkpoints to keep, besides the best one"),
	textKey("checkpoint.best", func(f *File) *string { return &f.Checkpoint.Best }, checkBest, "what chooses the best checkpoint").of(append(measure.Names(), BestNone)...).or("early_stop.metric"),
	wholeKey("priority", func(f *File) *int { return &f.Priority }, -100, 100, "jobs with a higher one get workers first"),
	floatKey("audit", func(f *File) *float32 { return &f.Audit }, bounds{func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1"}, "share of the blocks that a second worker computes too"),
	customKey("tags", "list of words", nil, setTags, func(f *File) error { return Labels{Tags: f.Labels.Tags}.Check() }, "words to find the job by"),
	{path: "notes", kind: "text", text: func(f *File) *string { return &f.Labels.Notes }, set: setNotes, check: func(f *File) error { return Labels{Notes: f.Labels.Notes}.Check() }, meaning: "a text to find the job by"},
	wholeKey("schedule.start.epochs", func(f *File) *int { return &f.Schedule.Start.Epochs }, 0, maxCount, "written by train --resume: epochs that led to the state that the job starts from"),
	textKey("schedule.start.state", func(f *File) *string { return &f.Schedule.Start.State }, noCheck, "written by train --resume: the digest of that state"),
	textKey("schedule.start.manifest", func(f *File) *string { return &f.Schedule.Start.Manifest }, noCheck, "written by train --resume: the digest of that state's manifest"),
	wholeKey("schedule.start.missed", func(f *File) *int { return &f.Schedule.Start.Missed }, -maxCount, maxCount, "written by train --resume: earlier training steps that Adam's moments have not seen"),
	pathKey("schedule.start.run", func(f *File) *string { return &f.Schedule.Start.Run }, noCheck, "written by train --resume: the run that the job continues"),
	pathKey("model.weights", func(f *File) *string { return &f.Weights.From }, checkWeightsFrom, "weights to start from: a file, a folder, a cluster's job, or ORG/NAME[@REVISION] on Hugging Face; a config.json chooses model and input"),
	boolKey("model.pretrained", func(f *File) *bool { return &f.Pretrained }, "starts from the model's pinned weights, which the client downloads"),
	textKey("model.weights_key", func(f *File) *string { return &f.Weights.Key }, checkWeightsKey, "chooses a network in a file of weights that has several, by its key or its prefix").or("the average, else the only one that fits"),
	boolKey("model.weights_partial", func(f *File) *bool { return &f.Weights.Partial }, "accepts weights that leave main layers random"),
	customKey("model.freeze", "list of names", nil, setFreeze, func(f *File) error { return Weights{Freeze: f.Weights.Freeze}.check() }, "layers, blocks or patterns such as bn* that are not trained; backbone is all but the last layer with weights"),
	textKey("model.loaded.digest", func(f *File) *string { return &f.Weights.Loaded.Digest }, noCheck, "written on submission: the digest of the weights that fit the network"),
	textKey("model.loaded.manifest", func(f *File) *string { return &f.Weights.Loaded.Manifest }, noCheck, "written on submission: the digest of their manifest"),
	textKey("model.loaded.for", func(f *File) *string { return &f.Weights.Loaded.For }, noCheck, "written on submission: a checksum of the settings that they were loaded for"),
}

// leading describes File.leadingMetric.
const leading = "accuracy, unless classes are balanced or labels several"

// byModel describes a default that the model chooses unless the job gives a learning rate.
func byModel(otherwise string) string {
	return "the model's; " + otherwise + " if optimizer.lr is given"
}

// shorthands lists the groups that may be written as one text, with the key
// that the text sets: data: digits means data: {name: digits}.
var shorthands = map[string]string{"model": "model.name", "data": "data.name", "optimizer": "optimizer.type", "schedule": "schedule.type", "wire": "wire.format"}

// lookup returns the key with this path, or nil.
func lookup(path string) *key {
	for i := range keys {
		if keys[i].path == path {
			return &keys[i]
		}
	}
	return nil
}

// group returns path if keys lie under it, else "".
func group(path string) string {
	for _, k := range keys {
		if strings.HasPrefix(k.path, path+".") {
			return path
		}
	}
	return ""
}

// children lists the names directly under a prefix such as "" or "optimizer.".
func children(prefix string) []string {
	var names []string
	for _, k := range keys {
		if rest, ok := strings.CutPrefix(k.path, prefix); ok {
			name, _, _ := strings.Cut(rest, ".")
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
