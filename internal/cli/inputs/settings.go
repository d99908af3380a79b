package inputs

import (
	"slices"

	"github.com/spf13/pflag"

	"convoy/internal/cli"
	"convoy/models/zoo"
)

// setting is a flag that sets a key of the job file. The job file's own reader parses its
// text, so flag and file mean the same to the bit, and a missing flag differs from 0.
type setting struct {
	flag, key, kind, usage string
	text                   string
}

func (s *setting) String() string { return s.text }
func (s *setting) Type() string   { return s.kind }
func (s *setting) Set(text string) error {
	s.text = text
	return nil
}

// Settings are --set and the flags that set keys of the job file.
type Settings struct {
	list  []*setting
	sets  []string
	flags *pflag.FlagSet
}

// DataSettings are the flags that errors about a data set advise.
var DataSettings = []string{
	"data", "data-dir", "test-split", "validation", "background", "resize", "fit",
	"labels", "file-column", "label-column", "split-column", "label-separator",
}

func settings() []*setting {
	return append(tableSettings(), []*setting{
		{flag: "model", key: "model", kind: "name", usage: "network to train (default lenet-relu)"},
		{flag: "auxiliary", key: "model.auxiliary", kind: "bool", usage: "train the model's auxiliary classifiers too"},
		{flag: "weights", key: "model.weights", kind: "source", usage: "start from the weights in a .safetensors or .pt file, a folder, a cluster's job, or ORG/NAME on Hugging Face"},
		{flag: "pretrained", key: "model.pretrained", kind: "bool", usage: "download the model's published weights, and start from them (default model " + zoo.DefaultPretrained + ")"},
		{flag: "weights-key", key: "model.weights_key", kind: "key", usage: "network to take from a file of weights that has several, such as teacher"},
		{flag: "freeze", key: "model.freeze", kind: "layers", usage: "layers that are not trained, with commas between them; backbone means all but the last"},
		{flag: "data", key: "data", kind: "name", usage: "data set by name, or its folder (default digits, which is built in, unless the job file has one)"},
		{flag: "data-dir", key: "data.dir", kind: "folder", usage: "folder of the data set's files; --data gives the set another name than the folder's"},
		{flag: "test-split", key: "data.test_split", kind: "name", usage: "test examples if a folder has several parts for them: test, val or a folder's name (default test)"},
		{flag: "validation", key: "data.validation", kind: "share", usage: "share of the training examples to set aside for validation, or none (default: the set's own, if any)"},
		{flag: "background", key: "data.background", kind: "colour", usage: "white or black, behind transparent pixels (default white)"},
		{flag: "resize", key: "input.resize", kind: "size", usage: "resize images to this side in pixels, or to HEIGHTxWIDTH (default: no change)"},
		{flag: "fit", key: "input.fit", kind: "name", usage: "crop, pad or squash photos to the size of --resize (default: squashed as they are read)"},
		{flag: "normalize", key: "input.normalize", kind: "name", usage: "auto, unit, dataset or imagenet (default the model's own, auto with --lr)"},
		{flag: "epochs", key: "epochs", kind: "n", usage: "passes over the training examples (default 3)"},
		{flag: "batch", key: "batch", kind: "n", usage: "examples of a step (default 256, less for small data sets)"},
		{flag: "micro-batches", key: "micro_batches", kind: "n", usage: "slices of a batch, a power of two; part of the recipe (default 8)"},
		{flag: "local-steps", key: "local_steps", kind: "n", usage: "steps between two exchanges, for slow networks; part of the recipe (default 1)"},
		{flag: "optimizer", key: "optimizer.type", kind: "name", usage: "sgd, adam or adamw (default sgd)"},
		{flag: "lr", key: "optimizer.lr", kind: "x", usage: "learning rate (default the model's own)"},
		{flag: "momentum", key: "optimizer.momentum", kind: "x", usage: "momentum (default the model's own, 0 with --lr)"},
		{flag: "nesterov", key: "optimizer.nesterov", kind: "bool", usage: "Nesterov's momentum"},
		{flag: "weight-decay", key: "optimizer.weight_decay", kind: "x", usage: "L2 penalty (default 0)"},
		{flag: "decay-biases", key: "optimizer.decay_biases", kind: "bool", usage: "L2 penalty on biases too (default true)"},
		{flag: "clip-norm", key: "optimizer.clip_norm", kind: "x", usage: "largest norm of a gradient, 0 for no limit (default the model's own, 0 with --lr)"},
		{flag: "schedule", key: "schedule.type", kind: "name", usage: "of the learning rate, such as cosine (default the model's own, constant with --lr)"},
		{flag: "seed", key: "seed", kind: "n", usage: "seed for everything random (default 1)"},
		{flag: "algorithm", key: "algorithm", kind: "name", usage: "algorithm of convolutions, auto or direct (default auto)"},
		{flag: "loss", key: "loss", kind: "name", usage: "loss function (default auto, the model's own)"},
		{flag: "class-weights", key: "class_weights", kind: "weights", usage: "weights of the classes in the loss: none, balanced, or as in {cat: 5, dog: 1} (default none)"},
		{flag: "sampling", key: "sampling", kind: "name", usage: "uniform, or balanced to draw each class equally often (default uniform)"},
	}...)
}

// Flags adds --set and the named flags, or all if none is named.
func (s *Settings) Flags(flags *pflag.FlagSet, names ...string) {
	s.flags = flags
	s.list = slices.DeleteFunc(settings(), func(one *setting) bool { return names != nil && !slices.Contains(names, one.flag) })
	for _, one := range s.list {
		f := flags.VarPF(one, one.flag, "", one.usage)
		cli.SetsKey(f, one.key)
		if one.kind == "bool" {
			f.NoOptDefVal = "true"
		}
	}
	flags.StringArrayVar(&s.sets, "set", nil, "override a key of the job file, KEY=VALUE; may be given several times")
}

// Overrides returns what the command line says of the job file. --model and --data reset a
// group of keys, so they come before --set, which may give another key of the group.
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
