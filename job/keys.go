package job

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"convoy/internal/numeric/measure"
)

// keys lists all keys of a job file. A row has the path, the field, the valid values and the
// meaning. `coordinator help job-file` prints it; run `make reference` after a change.
var keys = []key{
	textKey("name", func(f *File) *string { return &f.Name }, checkName, "Name of the job, made of lower-case letters, digits, dots, dashes and underscores.").or("the model's name"),
	textKey("model.name", func(f *File) *string { return &f.Model }, checkModel, "Built-in architecture, such as resnet18, or vgg11/4 for a quarter of the width.").or("required, unless model.layers or pretrained weights define the network"),
	boolKey("model.auxiliary", func(f *File) *bool { return &f.Auxiliary }, "Also trains the model's auxiliary classifiers."),
	choiceKey("model.init", func(f *File) *string { return &f.Init }, inits, ownOr(inits), "Weight initialisation. auto uses the model's own method if it has one, otherwise Xavier.").or(byModel(InitAuto)),
	customKey("model.layers", "list of layers", nil, setLayers, checkLayers, "Custom architecture, layer by layer. The last layer must have one output per class."),
	textKey("data.name", func(f *File) *string { return &f.Data.Name }, checkDataName, "Name of the data set, such as digits.").or("required, unless data.dir is set"),
	pathKey("data.dir", func(f *File) *string { return &f.Data.Dir }, noCheck, "Folder of the data set, or s3://bucket/prefix. A relative path is looked up in the current folder, then beside the job file."),
	wholeKey("data.window", func(f *File) *int { return &f.Data.Window }, 0, maxDataWindow, "Shuffles examples within a window of this many shards. 0 shuffles the whole data set."),
	textKey("data.test_split", func(f *File) *string { return &f.Data.TestSplit }, checkTestSplit, "Split to test on: test, val or a subfolder's name.").or("test"),
	customKey("data.validation", "a fraction, auto or none", func(f *File) any { return f.Data.Validation.String() }, setValidation, checkValidation, "Fraction of each class to hold out for validation. auto uses the data set's own validation split, if it has one."),
	wordKey("data.background", func(f *File) *string { return &f.Data.Background }, backgrounds[1:], "Colour that fills the transparent pixels of a folder's images.").or("white"),
	pathKey("data.labels", func(f *File) *string { return &f.Data.Table.Path }, noCheck, "Label table such as a CSV file, a pattern of several, or the ending of per-image label files. none uses folder names as labels.").or("found beside the images"),
	columnKey("data.file_column", func(f *File) *string { return &f.Data.Table.FileColumn }, "Column of the label table that names the images.").or("detected"),
	columnsKey("data.label_column", func(f *File) *string { return &f.Data.Table.LabelColumn }, "Label column of the table, or a list with one column per class.").or("detected"),
	columnKey("data.split_column", func(f *File) *string { return &f.Data.Table.SplitColumn }, "Column of the label table that gives the splits.").or("detected"),
	textKey("data.label_separator", func(f *File) *string { return &f.Data.Table.Separator }, checkSeparator, "Separator between the labels in a multi-label cell: a character, space or none.").or("detected"),
	columnKey("data.presence_column", func(f *File) *string { return &f.Data.Table.PresenceColumn }, "Column in which 0 says that the row's label is absent, such as Confidence. none ignores it.").or("detected"),
	wordKey("data.blank", func(f *File) *string { return &f.Data.Table.Blank }, marks, "Meaning of an empty mark in the label table. skip leaves the image out.").or("detected where it is evident"),
	wordKey("data.uncertain", func(f *File) *string { return &f.Data.Table.Uncertain }, marks, "Meaning of an uncertain mark, such as -1. skip leaves the image out.").or("required if there are any"),
	lineKey("data.unlabelled", func(f *File) *string { return &f.Data.Table.Unlabelled }, "Cells of the label table that stand for a missing label, with commas between them. none makes NA or -1 a class.").or("detected"),
	wordKey("data.label_spelling", func(f *File) *string { return &f.Data.Table.Spelling }, []string{SpellingExact, SpellingLoose}, "exact keeps labels such as Cat and cat, or 1 and 01, apart. loose merges them.").or("detected where it is evident"),
	patternKey("data.label_pattern", func(f *File) *string { return &f.Data.Layout.LabelPattern }, "Takes labels from file names: the part of each path that the parentheses match.").or("none"),
	lineKey("data.exclude", func(f *File) *string { return &f.Data.Layout.Exclude }, "Files and folders to leave out, as patterns with commas between them. none says that all other images are examples.").or("no files"),
	pathKey("data.train_from", func(f *File) *string { return &f.Data.Layout.TrainFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the training examples.").or("detected"),
	pathKey("data.val_from", func(f *File) *string { return &f.Data.Layout.ValFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the validation examples.").or("detected"),
	pathKey("data.test_from", func(f *File) *string { return &f.Data.Layout.TestFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the test examples.").or("detected"),
	lineKey("data.encoding", func(f *File) *string { return &f.Data.Layout.Encoding }, "Encoding of tables and file names that are not Unicode, such as gbk or shift_jis.").or("detected"),
	columnKey("data.group_column", func(f *File) *string { return &f.Data.Table.GroupColumn }, "Column that names groups, such as patients, whose images must stay in one split. none says that there are none.").or("no groups"),
	patternKey("data.group_pattern", func(f *File) *string { return &f.Data.Layout.GroupPattern }, "Takes groups from file names: the part of each path that the parentheses match.").or("no groups"),
	wordKey("data.copies", func(f *File) *string { return &f.Data.Copies }, []string{CopiesTogether, CopiesIgnore}, "How duplicate images are treated when examples are held out. together keeps them in one split, which prevents leakage.").or(CopiesTogether),
	customKey("input.resize", "a side, or HEIGHTxWIDTH", func(f *File) any { return f.Input.resize() }, setResize, checkResize, "Resizes images to this size in pixels. 0 keeps their size."),
	wholeKey("input.pad", func(f *File) *int { return &f.Input.Pad }, 0, maxPad, "Pads each side of the resized image with this many black pixels."),
	choiceKey("input.normalize", func(f *File) *string { return &f.Input.Normalize }, normalizations, wantNormalize, "Input normalisation. auto is the model's own, and unit divides by 255. dataset, imagenet and custom standardise with the statistics of the training split, those of ImageNet, or input.mean and input.std. range scales from input.low to input.high.").or(byModel(NormalizeAuto)),
	floatKey("input.low", func(f *File) *float32 { return &f.Input.Low }, bounds{finite, "such as 0"}, "Value of a black pixel when input.normalize is range."),
	floatKey("input.high", func(f *File) *float32 { return &f.Input.High }, bounds{finite, "such as 1"}, "Value of a white pixel when input.normalize is range."),
	channelsKey("input.mean", func(f *File) *[3]float32 { return &f.Input.Mean }, channelMean, "Per-channel mean when input.normalize is custom, on a scale of 0 to 1 and in the order of input.order."),
	channelsKey("input.std", func(f *File) *[3]float32 { return &f.Input.Std }, channelDeviation, "Per-channel standard deviation when input.normalize is custom, on the same scale as input.mean."),
	wordKey("input.order", func(f *File) *string { return &f.Input.Order }, orders, "Channel order of the network's input.").or(OrderRGB),
	wordKey("input.fit", func(f *File) *string { return &f.Input.Fit }, fits, "Stores photos with their aspect ratio, and fits them to the input size by a centre crop, black bars (letterboxing) or stretching.").or("squashed at import"),
	wordKey("input.filter", func(f *File) *string { return &f.Input.Filter }, filters, "Interpolation that input.fit uses, as in Pillow.").or(FilterBilinear),
	floatKey("input.crop_pct", func(f *File) *float32 { return &f.Input.CropPct }, cropShare, "Centre crop fraction, as in timm: input.fit resizes to input.resize ÷ crop_pct before it crops.").or("1"),
	wordKey("input.crop_rounding", func(f *File) *string { return &f.Input.CropRounding }, roundings, "How the offset of the centre crop is rounded. even matches timm, and down matches Transformers.").or(RoundEven),
	customKey("augment.flip", "true, false or alternate", func(f *File) any { return f.Augment.flip() }, setFlip, checkFlip, "Random horizontal flip of half of the examples. alternate flips each example in every second epoch."),
	wholeKey("augment.crop", func(f *File) *int { return &f.Augment.Crop }, 0, maxPad, "Random crop after padding each side with this many black pixels, like RandomCrop."),
	wholeKey("augment.shift", func(f *File) *int { return &f.Augment.Shift }, 0, maxPad, "Like augment.crop, but pads by repeating the edge pixels."),
	floatKey("augment.brightness", func(f *File) *float32 { return &f.Augment.Brightness }, jitter, "Colour jitter: a value b multiplies the brightness by a random factor from max(0, 1−b) to 1+b."),
	floatKey("augment.contrast", func(f *File) *float32 { return &f.Augment.Contrast }, jitter, "Like augment.brightness, for contrast."),
	floatKey("augment.saturation", func(f *File) *float32 { return &f.Augment.Saturation }, jitter, "Like augment.brightness, for saturation."),
	wholeKey("augment.cutout", func(f *File) *int { return &f.Augment.Cutout }, 0, maxInputSide, "Cutout: side in pixels of a random square that is filled with the mean colour."),
	floatKey("augment.resized_crop", func(f *File) *float32 { return &f.Augment.ResizedCrop }, areaShare, "RandomResizedCrop: minimum fraction of the image's area, such as 0.08. 0 disables it."),
	floatKey("augment.rotate", func(f *File) *float32 { return &f.Augment.Rotate }, degrees, "Random rotation by up to this many degrees either way. The corners are filled with black."),
	boolKey("augment.trivial", func(f *File) *bool { return &f.Augment.Trivial }, "TrivialAugment: applies one of 14 geometric or colour transforms with a random strength."),
	floatKey("augment.mixup", func(f *File) *float32 { return &f.Augment.Mixup }, alpha, "Mixup blends two examples and their labels. The value is α of the Beta distribution, such as 0.2."),
	floatKey("augment.cutmix", func(f *File) *float32 { return &f.Augment.Cutmix }, alpha, "CutMix pastes a box of one example into another. The value is α of the Beta distribution, such as 1."),
	wholeKey("epochs", func(f *File) *int { return &f.Epochs }, 1, maxCount, "Number of passes over the training split.").or("3; when fine-tuning 3 to 12, depending on the data set's size"),
	wholeKey("batch", func(f *File) *int { return &f.Batch }, 1, maxCount, "Batch size, over all workers.").or("256; less for small data sets and when fine-tuning"),
	fieldKey("micro_batches", fmt.Sprint("power of two from 1 to ", maxMicroBatches), func(f *File) *int { return &f.MicroBatches }, wholeNumber, func(f *File) error { return checkMicroBatches(f.MicroBatches) }, "Number of micro-batches into which a batch is split for the workers. Batch normalisation computes its statistics per micro-batch.").or("8; fewer for small batches with batch normalisation or when fine-tuning"),
	wholeKey("plan_for", func(f *File) *int { return &f.PlanFor }, 0, maxWorkers, "Chooses the batch size, micro-batches, learning rates, epochs and wire format for up to this many machines on links of 1 Gbit/s. Keys that you set stay. It changes the model, and the resolved job has the chosen values in its place. 0 disables it."),
	boolKey("drop_last", func(f *File) *bool { return &f.LastBatch.Drop }, "Drops an epoch's last batch if it is incomplete."),
	boolKey("share_last", func(f *File) *bool { return &f.LastBatch.Share }, "Avoids a tiny last batch by spreading the examples of an epoch's last 8 steps evenly, in full micro-batches.").or("true if a small last batch would harm batch normalisation"),
	fieldKey("seed", wholeKind(0, maxCount), func(f *File) *uint64 { return &f.Seed }, seedOf, noCheck, "Random seed of the job, including initialisation, shuffling, augmentation and dropout."),
	choiceKey("algorithm", func(f *File) *string { return &f.Algorithm }, []string{AlgorithmAuto, AlgorithmDirect}, "auto, the fastest for each convolution's shape, or direct", "Convolution algorithm. auto chooses by the layer's shape, for example Winograd. direct always uses direct convolution."),
	wordKey("precision", func(f *File) *string { return &f.Precision }, []string{PrecisionFloat32, PrecisionInt16}, "Arithmetic of 1×1 convolutions and a transformer's linear layers while they are frozen, and in evaluation and inference. int16 is faster with AVX2, and about as exact as float16.").or("int16 for a pretrained DINOv2, else fp32"),
	choiceKey("loss", func(f *File) *string { return &f.Loss }, losses, ownOr(losses), "Loss function. auto is the model's own, or binary cross-entropy for multi-label data."),
	floatKey("label_smoothing", func(f *File) *float32 { return &f.LabelSmoothing }, fraction, "Label smoothing: the fraction of the target that cross-entropy spreads over all classes."),
	customKey("class_weights", "none, balanced or a mapping", func(f *File) any { return f.ClassWeights.String() }, setClassWeights, checkClassWeights, "Weights of the classes in the training loss, for imbalanced data, such as {cat: 10}."),
	wordKey("sampling", func(f *File) *string { return &f.Sampling }, []string{SamplingUniform, SamplingBalanced}, "How training examples are sampled. balanced draws all classes equally often, for imbalanced data."),
	boolKey("evaluation.flip", func(f *File) *bool { return &f.Evaluation.Flip }, "Test-time augmentation: averages the outputs for each view and its horizontal flip."),
	wholeKey("evaluation.shift", func(f *File) *int { return &f.Evaluation.Shift }, 0, maxPad, "Test-time augmentation: adds two views, shifted each way along the diagonal by this many pixels."),
	choiceKey("evaluation.views", func(f *File) *string { return &f.Evaluation.Views }, []string{"", ViewsAlways, ViewsLast}, "always, or last for only the last epoch", "Whether test-time augmentation applies after every epoch or only the last. last cannot be combined with early_stop."),
	wholeKey("early_stop.patience", func(f *File) *int { return &f.EarlyStop.Patience }, 0, maxCount, "Stops training after this many consecutive epochs without improvement. 0 disables early stopping."),
	floatKey("early_stop.min_delta", func(f *File) *float32 { return &f.EarlyStop.MinDelta }, notNegative, "A change must exceed this to count as an improvement. For accuracy, 0.01 is one percentage point."),
	wordKey("early_stop.metric", func(f *File) *string { return &f.EarlyStop.Metric }, measure.Names(), "Metric to monitor on the validation split, or on the test split if there is none.").or(leading),
	textKey("optimizer.type", func(f *File) *string { return &f.Optimizer.Type }, noCheck, "Optimizer, with the same update rule as in PyTorch.").of(OptimizerSGD, OptimizerAdam, OptimizerAdamW).or("sgd; adamw when fine-tuning"), // optim.Check knows the types
	floatKey("optimizer.lr", func(f *File) *float32 { return &f.Optimizer.LR }, positive, "Learning rate. Setting it turns off the other tuned defaults, as the introduction explains.").or("the model's; 0.001 for Adam and AdamW; depends on the data when fine-tuning"),
	floatKey("optimizer.momentum", func(f *File) *float32 { return &f.Optimizer.Momentum }, fraction, "Momentum of SGD.").or(byModel("0")),
	boolKey("optimizer.nesterov", func(f *File) *bool { return &f.Optimizer.Nesterov }, "Uses Nesterov momentum in SGD. It needs a momentum above 0."),
	floatKey("optimizer.weight_decay", func(f *File) *float32 { return &f.Optimizer.WeightDecay }, notNegative, "Weight decay: an L2 penalty for SGD and Adam, and decoupled for AdamW.").or("0; 0.01 for AdamW"),
	boolKey("optimizer.decay_biases", func(f *File) *bool { return &f.Optimizer.DecayBiases }, "Applies weight decay to biases and normalisation scales too."),
	floatKey("optimizer.clip_norm", func(f *File) *float32 { return &f.Optimizer.ClipNorm }, bounds{notNegative.contain, "above 0, or 0 for no clipping"}, "Gradient clipping: the maximum norm of the whole gradient, as in `clip_grad_norm_`.").or(byModel("0")),
	optionalKey("optimizer.beta1", func(f *File) *Optional { return &f.Optimizer.Beta1 }, fraction, "Decay rate of the first moment in Adam and AdamW."),
	optionalKey("optimizer.beta2", func(f *File) *Optional { return &f.Optimizer.Beta2 }, fraction, "Decay rate of the second moment in Adam and AdamW."),
	optionalKey("optimizer.epsilon", func(f *File) *Optional { return &f.Optimizer.Epsilon }, positive, "Term that Adam and AdamW add to the denominator."),
	optionalKey("optimizer.bias.lr_factor", func(f *File) *Optional { return &f.Optimizer.Bias.LRFactor }, notNegative, "Learning rate multiplier for biases, including those of normalisation layers."),
	optionalKey("optimizer.bias.weight_decay", func(f *File) *Optional { return &f.Optimizer.Bias.WeightDecay }, notNegative, "Weight decay of biases. It overrides optimizer.decay_biases.").or("follows optimizer.decay_biases"),
	optionalKey("optimizer.scale.lr_factor", func(f *File) *Optional { return &f.Optimizer.Scale.LRFactor }, notNegative, "Learning rate multiplier for the scales of normalisation and subsampling layers."),
	optionalKey("optimizer.scale.weight_decay", func(f *File) *Optional { return &f.Optimizer.Scale.WeightDecay }, notNegative, "Weight decay of those scales. It overrides optimizer.decay_biases.").or("follows optimizer.decay_biases"),
	floatKey("average.decay", func(f *File) *float32 { return &f.Optimizer.Average.Decay }, fraction, "Decay of an exponential moving average (EMA) of the weights, which is then evaluated and saved. It spans about 1/(1 − decay) updates. 0 disables it."),
	wholeKey("average.ramp", func(f *File) *int { return &f.Optimizer.Average.Ramp }, 0, maxRamp, "EMA warm-up: multiplies the decay by (step ÷ steps)^ramp, so that the average follows the weights closely at first."),
	boolKey("average.lookahead", func(f *File) *bool { return &f.Optimizer.Average.Lookahead }, "Lookahead: copies the average into the weights after each EMA update."),
	wholeKey("average.every", func(f *File) *int { return &f.Optimizer.Average.Every }, 0, maxCount, "Number of training steps between EMA updates.").or("1"),
	choiceKey("schedule.type", func(f *File) *string { return &f.Schedule.Type }, schedules, alternatives(schedules), "Learning rate schedule.").or("the model's, or linear when fine-tuning; constant if optimizer.lr turns the defaults off"),
	customKey("schedule.milestones", "list of epochs", nil, setMilestones, checkMilestones, "Epochs after which the step schedule multiplies the learning rate by gamma, as in MultiStepLR."),
	wholeKey("schedule.every", func(f *File) *int { return &f.Schedule.Every }, 0, maxCount, "Interval in epochs at which the step schedule multiplies the learning rate by gamma, as in StepLR."),
	floatKey("schedule.gamma", func(f *File) *float32 { return &f.Schedule.Gamma }, bounds{func(v float32) bool { return v > 0 && v <= 1 }, "above 0 and at most 1"}, "Decay factor of the step schedule."),
	floatKey("schedule.final_lr", func(f *File) *float32 { return &f.Schedule.FinalLR }, notNegative, "Final learning rate of the cosine and linear schedules."),
	wholeKey("schedule.warmup_epochs", func(f *File) *int { return &f.Schedule.WarmupEpochs }, 0, maxCount, "Length of the linear warm-up in epochs."),
	wholeKey("schedule.warmup_steps", func(f *File) *int { return &f.Schedule.WarmupSteps }, 0, maxCount, "Like schedule.warmup_epochs, but in training steps."),
	wholeKey("schedule.scale_batch", func(f *File) *int { return &f.Schedule.ScaleBatch }, 0, maxCount, "Linear scaling rule: multiplies the learning rate by batch ÷ scale_batch. 0 disables it."),
	optionalKey("schedule.warmup_from", func(f *File) *Optional { return &f.Schedule.WarmupFrom }, fraction, "Fraction of the learning rate at which the warm-up starts.").or("1 ÷ (warm-up steps + 1)"),
	customKey("stages", "list of stages, or none", nil, setStages, checkStages, "Training stages, each with its own frozen layers, batch normalisation mode and learning rates. The schedule and the optimizer restart in each stage.").or("none; when fine-tuning, first the head and then all layers"),
	wholeKey("local_steps", func(f *File) *int { return &f.LocalSteps }, 1, maxLocalSteps, "Local SGD: optimizer steps that each micro-batch takes independently between synchronisations. It reduces traffic and changes the model."),
	optionalKey("outer.lr", func(f *File) *Optional { return &f.Outer.LR }, positive, "Learning rate of the outer optimizer, which applies the mean update after each round of local_steps.").or("0.7"),
	optionalKey("outer.momentum", func(f *File) *Optional { return &f.Outer.Momentum }, fraction, "Nesterov momentum of the outer optimizer.").or("0.85"),
	textKey("wire.format", func(f *File) *string { return &f.Wire.Format }, func(f *File) error { return checkWireFormat(f.Wire.Format) }, "Number format in which gradients are sent. bf16 halves their size and changes the model.").of(WireFloat32, WireBFloat16),
	wholeKey("wire.unit", func(f *File) *int { return &f.Wire.Unit }, 0, maxMicroBatches, "With bf16, the number of micro-batches that are summed before rounding, a power of two.").or("1"),
	wholeKey("simulate_compute_ms", func(f *File) *int { return &f.SimulateComputeMS }, 0, int(MaxSimulate.Milliseconds()), "For cluster benchmarks: workers sleep for this many milliseconds instead of computing."),
	wholeKey("workers.min", func(f *File) *int { return &f.Workers.Min }, 1, maxWorkers, "Number of workers to wait for before the first step."),
	wholeKey("workers.max", func(f *File) *int { return &f.Workers.Max }, 0, maxWorkers, "Maximum number of workers. 0 means no limit."),
	wholeKey("checkpoint.every", func(f *File) *int { return &f.Checkpoint.Every }, 0, maxCount, "Number of training steps between checkpoints. 0 saves one at the end of each epoch."),
	wholeKey("checkpoint.keep", func(f *File) *int { return &f.Checkpoint.Keep }, 1, 1<<16, "Number of checkpoints to keep in addition to the best one. Fine-tuning lowers the default to 1."),
	choiceKey("checkpoint.best", func(f *File) *string { return &f.Checkpoint.Best }, append(measure.Names(), BestNone, ""), alternatives(measure.Names())+", or "+BestNone, "Metric that selects the best checkpoint.").or("early_stop.metric; none when fine-tuning without a validation split or early stopping"),
	wholeKey("priority", func(f *File) *int { return &f.Priority }, -100, 100, "Scheduling priority. Jobs with a higher priority get workers first."),
	floatKey("audit", func(f *File) *float32 { return &f.Audit }, bounds{func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1"}, "Fraction of the work that a second worker recomputes, to detect faulty machines."),
	customKey("tags", "list of words", nil, setTags, func(f *File) error { return Metadata{Tags: f.Labels.Tags}.Check() }, "Tags for finding and filtering jobs."),
	{path: "notes", kind: "text", text: func(f *File) *string { return &f.Labels.Notes }, set: setNotes, check: func(f *File) error { return Metadata{Notes: f.Labels.Notes}.Check() }, meaning: "Free-form notes about the job."},
	wholeKey("schedule.start.epochs", func(f *File) *int { return &f.Schedule.Start.Epochs }, 0, maxCount, "Number of epochs trained before this job starts. Written by `train --resume`."),
	textKey("schedule.start.state", func(f *File) *string { return &f.Schedule.Start.State }, noCheck, "Digest of the state that the job starts from. Written by `train --resume`."),
	textKey("schedule.start.manifest", func(f *File) *string { return &f.Schedule.Start.Manifest }, noCheck, "Digest of that state's manifest. Written by `train --resume`."),
	wholeKey("schedule.start.missed", func(f *File) *int { return &f.Schedule.Start.Missed }, -maxCount, maxCount, "Number of earlier training steps that Adam's moments do not include. Written by `train --resume`."),
	pathKey("schedule.start.run", func(f *File) *string { return &f.Schedule.Start.Run }, noCheck, "Run that the job continues. Written by `train --resume`."),
	pathKey("model.weights", func(f *File) *string { return &f.Weights.From }, checkWeightsFrom, "Pretrained weights for transfer learning: a file, a folder, a cluster's job, or ORG/NAME[@REVISION] on Hugging Face. Their config.json, if any, sets the architecture and preprocessing."),
	boolKey("model.pretrained", func(f *File) *bool { return &f.Pretrained }, "Downloads the model's pretrained weights, at a pinned revision, and fine-tunes them."),
	textKey("model.weights_key", func(f *File) *string { return &f.Weights.Key }, checkWeightsKey, "Key or prefix of the state dict to load, if the weights file has several.").or("the EMA weights, otherwise the only state dict that fits"),
	boolKey("model.weights_partial", func(f *File) *bool { return &f.Weights.Partial }, "Accepts weights that cover only part of the backbone. The other layers are initialised randomly."),
	customKey("model.freeze", "list of names", nil, setFreeze, func(f *File) error { return Weights{Freeze: f.Weights.Freeze}.check() }, "Layers, blocks or patterns such as bn* to freeze. backbone means all but the last layer with weights, and ..NAME all up to that layer or block."),
	textKey("model.loaded.digest", func(f *File) *string { return &f.Weights.Loaded.Digest }, noCheck, "Digest of the weights that were loaded into the network. Written when the job is submitted."),
	textKey("model.loaded.manifest", func(f *File) *string { return &f.Weights.Loaded.Manifest }, noCheck, "Digest of the loaded weights' manifest. Written when the job is submitted."),
	textKey("model.loaded.for", func(f *File) *string { return &f.Weights.Loaded.For }, noCheck, "Checksum of the settings for which the weights were loaded. Written when the job is submitted."),
	boolKey("record", func(f *File) *bool { return &f.origin.record }, "Marks a run's job.yaml. Such a file gets no default that its run may not have had.").or("false, unless the file has every key that a dry run always prints"),
}

// leading describes File.leadingMetric.
const leading = "accuracy; balanced_accuracy with class weights or balanced sampling; mean_average_precision for multi-label data"

// byModel describes a default that the model chooses unless the job gives a learning rate.
func byModel(otherwise string) string {
	return "the model's; " + otherwise + " if optimizer.lr is set"
}

// shorthands lists the groups that may be written as one text, with the key
// that the text sets: data: digits means data: {name: digits}.
var shorthands = map[string]string{"model": "model.name", "data": "data.name", "optimizer": "optimizer.type", "schedule": "schedule.type", "wire": "wire.format"}

// lookup returns the key with this path, or nil.
func lookup(path string) *key { return keysByPath()[path] }

var keysByPath = sync.OnceValue(func() map[string]*key {
	byPath := map[string]*key{}
	for i := range keys {
		byPath[keys[i].path] = &keys[i]
	}
	return byPath
})

// parent returns the group of a key, "" at the top level.
func parent(path string) string { return path[:max(0, strings.LastIndexByte(path, '.'))] }

// leaf returns the name of a key within its group.
func leaf(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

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
