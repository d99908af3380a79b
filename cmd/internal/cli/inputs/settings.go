package inputs

import (
	"slices"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli"
	"convoy/nn/zoo"
)

// setting is a flag that sets a key of the job file. The job file's own reader parses its
// text, so flag and file mean the same to the bit, and a missing flag differs from 0.
type setting struct {
	flag, key, kind, usage string
	text                   string
	next                   func(old, given string) string // if not nil, gives the text of a repeated flag
}

func (s *setting) String() string { return s.text }
func (s *setting) Type() string   { return s.kind }
func (s *setting) Set(text string) error {
	if s.next != nil {
		text = s.next(s.text, text)
	}
	s.text = text
	return nil
}

// Settings are --set and the flags that set keys of the job file.
type Settings struct {
	list  []*setting
	sets  []string
	flags *pflag.FlagSet
}

func settings() []*setting {
	return append(readingSettings(), []*setting{
		{flag: "model", key: "model", kind: "name", usage: "network to train (default lenet-relu)"},
		{flag: "auxiliary", key: "model.auxiliary", kind: "bool", usage: "train the model's auxiliary classifiers too"},
		{flag: "weights", key: "model.weights", kind: "source", usage: "start from the weights in a .safetensors or .pt file, a folder, a cluster's job, or ORG/NAME on Hugging Face"},
		{flag: "pretrained", key: "model.pretrained", kind: "bool", usage: "download the model's pretrained weights and fine-tune them (default model " + zoo.DefaultPretrained + ")"},
		{flag: "weights-key", key: "model.weights_key", kind: "key", usage: "state dict to load if the weights file has several, such as teacher"},
		{flag: "freeze", key: "model.freeze", kind: "layers", usage: "comma-separated layers to freeze; backbone means all but the last layer with weights, ..NAME all up to NAME"},
		{flag: "data", key: "data", kind: "name", usage: "name, folder or s3://bucket/prefix of the data set (default digits, which is built in, unless the job file has one)"},
		{flag: "data-dir", key: "data.dir", kind: "folder", usage: "folder of the data set's files; the set is named after it unless you give --data"},
		{flag: "test-split", key: "data.test_split", kind: "name", usage: "split to test on if there are several candidates: test, val or a folder's name (default test)"},
		{flag: "validation", key: "data.validation", kind: "share", usage: "fraction of the training examples to hold out for validation, or none (default: the set's own, if any)"},
		{flag: "background", key: "data.background", kind: "colour", usage: "colour behind transparent pixels: white or black (default white)"},
		{flag: "resize", key: "input.resize", kind: "size", usage: "resize images to this side in pixels, or to HEIGHTxWIDTH (default: no change)"},
		{flag: "fit", key: "input.fit", kind: "name", usage: "how to fit photos to the size of --resize: crop, pad or squash (default: squashed as they are read)"},
		{flag: "normalize", key: "input.normalize", kind: "name", usage: "input normalisation: auto, unit, dataset or imagenet (default the model's own, auto with --lr)"},
		{flag: "epochs", key: "epochs", kind: "n", usage: "number of epochs (default 3, or 3 to 12 when fine-tuning)"},
		{flag: "batch", key: "batch", kind: "n", usage: "batch size, over all workers (default 256, less for small data sets and when fine-tuning)"},
		{flag: "micro-batches", key: "micro_batches", kind: "n", usage: "number of micro-batches into which a batch is split for the workers, a power of two; changes the model (default 8, fewer for some small batches)"},
		{flag: "plan-for", key: "plan_for", kind: "n", usage: "choose batch, micro-batches, learning rates, epochs and wire format for up to this many machines on links of 1 Gbit/s; changes the model"},
		{flag: "local-steps", key: "local_steps", kind: "n", usage: "local SGD for slow networks: optimizer steps between synchronisations; changes the model (default 1)"},
		{flag: "optimizer", key: "optimizer.type", kind: "name", usage: "optimizer: sgd, adam or adamw (default sgd, or adamw when fine-tuning)"},
		{flag: "lr", key: "optimizer.lr", kind: "x", usage: "learning rate; setting it turns off the model's other tuned defaults, see coordinator help job-file (default the model's own)"},
		{flag: "momentum", key: "optimizer.momentum", kind: "x", usage: "SGD momentum (default the model's own, 0 with --lr)"},
		{flag: "nesterov", key: "optimizer.nesterov", kind: "bool", usage: "use Nesterov momentum"},
		{flag: "weight-decay", key: "optimizer.weight_decay", kind: "x", usage: "weight decay: an L2 penalty, or decoupled with adamw (default 0, or 0.01 with adamw)"},
		{flag: "decay-biases", key: "optimizer.decay_biases", kind: "bool", usage: "apply weight decay to biases and normalisation scales too (default true)"},
		{flag: "clip-norm", key: "optimizer.clip_norm", kind: "x", usage: "clip the gradient to this norm, 0 for no clipping (default the model's own, 0 with --lr)"},
		{flag: "schedule", key: "schedule.type", kind: "name", usage: "learning rate schedule: constant, step, cosine or linear (default the model's own, constant with --lr)"},
		{flag: "seed", key: "seed", kind: "n", usage: "random seed (default 1)"},
		{flag: "algorithm", key: "algorithm", kind: "name", usage: "convolution algorithm: auto or direct (default auto)"},
		{flag: "loss", key: "loss", kind: "name", usage: "loss function (default auto, the model's own)"},
		{flag: "class-weights", key: "class_weights", kind: "weights", usage: "loss weights for imbalanced classes: none, balanced, or a mapping such as {cat: 5, dog: 1} (default none)"},
		{flag: "sampling", key: "sampling", kind: "name", usage: "how to sample training examples: uniform, or balanced to draw each class equally often (default uniform)"},
	}...)
}

// Flags adds the flags.
func (s *Settings) Flags(flags *pflag.FlagSet) {
	s.flags, s.list = flags, settings()
	for _, one := range s.list {
		f := flags.VarPF(one, one.flag, "", one.usage)
		cli.SetsKey(f, one.key)
		if one.kind == "bool" {
			f.NoOptDefVal = "true"
		}
	}
	flags.StringArrayVar(&s.sets, "set", nil, "override a job key, as KEY=VALUE; may be repeated")
}

// Overrides returns the job file settings from the command line. --model and --data reset a group
// of keys, so they come before --set, which may give another key of the group.
func (s *Settings) Overrides() []string {
	var groups, keys []string
	for _, one := range s.list {
		switch override := one.key + "=" + one.text; {
		case !s.flags.Changed(one.flag):
		case one.key == "model" || one.key == "data":
			groups = append(groups, override)
		default:
			keys = append(keys, override)
		}
	}
	return slices.Concat(groups, s.sets, keys)
}
