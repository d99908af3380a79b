package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/text"
)

// words maps names from PyTorch, Keras, Lightning and Hugging Face to keys of a
// job file. The names are in the form that bare returns.
var words = map[string]string{
	"batchsize": "batch", "bs": "batch", "minibatch": "batch", "minibatchsize": "batch", "trainbatchsize": "batch",
	"perdevicetrainbatchsize": "batch", "pergputrainbatchsize": "batch", "globalbatchsize": "batch", "samplesperstep": "batch",
	"epoch": "epochs", "numepochs": "epochs", "nepochs": "epochs", "nbepochs": "epochs", "nbepoch": "epochs", "maxepochs": "epochs",
	"trainepochs": "epochs", "trainingepochs": "epochs", "numtrainepochs": "epochs", "totalepochs": "epochs",
	"gradientaccumulationsteps": "micro_batches", "accumulategradbatches": "micro_batches", "accumulationsteps": "micro_batches",
	"lr": "optimizer.lr", "learningrate": "optimizer.lr", "baselr": "optimizer.lr", "initiallr": "optimizer.lr",
	"initlr": "optimizer.lr", "lrinit": "optimizer.lr", "lr0": "optimizer.lr", "initiallearningrate": "optimizer.lr", "baselearningrate": "optimizer.lr",
	"wd": "optimizer.weight_decay", "l2": "optimizer.weight_decay", "l2reg": "optimizer.weight_decay",
	"usenesterov": "optimizer.nesterov", "mom": "optimizer.momentum",
	"clipvalue": "optimizer.clip_norm", "gradclip": "optimizer.clip_norm", "clipgrad": "optimizer.clip_norm",
	"gradclipnorm": "optimizer.clip_norm", "clipgradnorm": "optimizer.clip_norm", "maxgradnorm": "optimizer.clip_norm",
	"gradientclipval": "optimizer.clip_norm", "gradientclipping": "optimizer.clip_norm", "maxnorm": "optimizer.clip_norm", "globalclipnorm": "optimizer.clip_norm",
	"scheduler": "schedule.type", "lrscheduler": "schedule.type", "lrschedule": "schedule.type", "lrschedulertype": "schedule.type",
	"schedulertype": "schedule.type", "learningrateschedule": "schedule.type", "learningratescheduler": "schedule.type", "lrpolicy": "schedule.type",
	"warmup": "schedule.warmup_steps", "numwarmupsteps": "schedule.warmup_steps", "warmupiters": "schedule.warmup_steps", "warmupratio": "schedule.warmup_steps",
	"stepsize": "schedule.every", "lrstepsize": "schedule.every", "lrsteps": "schedule.milestones", "lrmilestones": "schedule.milestones",
	"lrgamma": "schedule.gamma", "decayrate": "schedule.gamma", "lrdecay": "schedule.gamma", "factor": "schedule.gamma",
	"minlr": "schedule.final_lr", "etamin": "schedule.final_lr", "lrmin": "schedule.final_lr", "endlearningrate": "schedule.final_lr",
	"imagesize": "input.resize", "imgsize": "input.resize", "imgsz": "input.resize", "inputsize": "input.resize", "inputshape": "input.resize",
	"targetsize": "input.resize", "imageresolution": "input.resize", "resolution": "input.resize", "cropsize": "input.resize", "size": "input.resize",
	"normalization": "input.normalize", "normalise": "input.normalize", "rescale": "input.normalize",
	"hflip": "augment.flip", "fliplr": "augment.flip", "horizontalflip": "augment.flip", "randomhorizontalflip": "augment.flip", "randomflip": "augment.flip",
	"randomcrop": "augment.crop", "colorjitter": "augment.brightness", "widthshiftrange": "augment.shift", "heightshiftrange": "augment.shift",
	"augmentation": "augment", "augmentations": "augment", "dataaugmentation": "augment",
	"randomseed": "seed", "manualseed": "seed", "randomstate": "seed", "rngseed": "seed", "seedeverything": "seed",
	"arch": "model", "architecture": "model", "network": "model", "net": "model", "modelname": "model", "modeltype": "model", "modelnameorpath": "model", "backbone": "model",
	"initcheckpoint": "model.weights", "initialcheckpoint": "model.weights", "pretrainedpath": "model.weights", "loadfrom": "model.weights", "statedict": "model.weights",
	"frozen": "model.freeze", "freezelayers": "model.freeze", "freezebackbone": "model.freeze", "frozenstages": "model.freeze",
	"betas": "optimizer.beta1", "adambeta1": "optimizer.beta1", "adambeta2": "optimizer.beta2", "eps": "optimizer.epsilon", "adamepsilon": "optimizer.epsilon",
	"ema": "average.decay", "emadecay": "average.decay", "modelema": "average.decay", "smoothing": "label_smoothing", "labelsmoothingfactor": "label_smoothing",
	"earlystopping": "early_stop.patience", "earlystoppingpatience": "early_stop.patience", "savebestonly": "checkpoint.best", "metricforbestmodel": "checkpoint.best",
	"classweight": "class_weights", "posweight": "class_weights", "sampler": "sampling", "oversample": "sampling", "oversampling": "sampling",
	"tta": "evaluation.flip", "randomerasing": "augment.transforms",
	"randomresizedcrop": "augment.resized_crop", "randomrotation": "augment.rotate", "rotationrange": "augment.rotate", "degrees": "augment.rotate",
	"trivialaugment": "augment.trivial", "trivialaugmentwide": "augment.trivial", "autoaugment": "augment.transforms", "randaugment": "augment.transforms",
	"mixupalpha": "augment.mixup", "cutmixalpha": "augment.cutmix", "dropremainder": "drop_last", "dataloaderdroplast": "drop_last",
	"dataset": "data", "datasetname": "data", "datasets": "data",
	"datapath": "data.dir", "dataroot": "data.dir", "datafolder": "data.dir", "datadirectory": "data.dir", "datasetdir": "data.dir", "datasetpath": "data.dir",
	"traindir": "data.dir", "traindatadir": "data.dir", "imagefolder": "data.dir", "root": "data.dir", "folder": "data.dir", "path": "data.dir",
	"criterion": "loss", "lossfn": "loss", "lossfunction": "loss", "losstype": "loss",
	"numworkers": "workers", "nworkers": "workers", "worldsize": "workers", "nprocpernode": "workers", "nproc": "workers",
	"savesteps": "checkpoint.every", "saveevery": "checkpoint.every", "savefreq": "checkpoint.every", "checkpointevery": "checkpoint.every",
	"checkpointinterval": "checkpoint.every", "checkpointfreq": "checkpoint.every", "everyntrainsteps": "checkpoint.every",
	"savetotallimit": "checkpoint.keep", "savetopk": "checkpoint.keep", "maxtokeep": "checkpoint.keep",
	"runname": "name", "experimentname": "name", "jobname": "name", "experiment": "name",
}

// absent lists settings of other programs that job files do not have, with what
// to do instead. The names are in the form that bare returns.
var absent = []struct{ names, remedy string }{
	{"optimizer optimizername optim solver adam adamw muon sgd", "choose sgd, adam, adamw or muon with optimizer.type, and give its settings, such as optimizer.lr"},
	{"device gpu gpus ngpu ngpus cuda nocuda usecuda accelerator devices", "the device is not part of a job: give --device gpu to train or to the workers instead"},
	{"numclasses nclasses nbclasses classes numlabels", "the data set says how many classes there are: leave it out"},
	{"datatrain dataval datatest datavalidation traindata testdata valdata", "give the folder that holds the training and the test examples as data.dir"},
	{"valsplit validationsplit testsize valsize validationfraction", "a tenth of each class is set aside where a data set has no test examples; `coordinator data import --validation` takes another part"},
	{"testbatchsize evalbatchsize valbatchsize perdeviceevalbatchsize", "the test needs no batch size: leave it out"},
	{"dropout dropoutrate activation", "it belongs to a layer: list the network's layers as examples/network.yaml does"},
	{"finetune", "start from published weights with model.pretrained or --pretrained, or from others with model.weights or --weights"},
	{"outputdir outdir savedir logdir checkpointdir rundir", "name the run's folder with `coordinator train --out FOLDER`"},
	{"train training trainer hyperparameters hparams params config", "write its keys without indentation, as examples/lenet.yaml does"},
}

// Absent returns advice about a setting that other programs have but job files
// do not. It returns "" for all other names.
func Absent(name string) string {
	word := bare(name)
	for _, a := range absent {
		if slices.Contains(strings.Fields(a.names), word) {
			return a.remedy
		}
	}
	return ""
}

// bare returns a name in lower case, without dashes, underscores, dots and
// spaces.
func bare(name string) string {
	return strings.Map(func(r rune) rune {
		switch r {
		case '-', '_', '.', ' ':
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// Meant returns the key of a job file for another spelling or another program's
// name: optimizer.lr for LearningRate. It returns "" for an unknown name.
func Meant(name string) string {
	word := bare(name)
	if word == "" || len(name) > 64 {
		return ""
	}
	for _, k := range keys {
		if k.isDigest() {
			continue
		}
		switch word {
		case bare(k.path), bare(leaf(k.path)):
			return k.path
		case bare(parent(k.path)):
			return parent(k.path)
		}
	}
	return words[word]
}

// meantUnder returns Meant's result for path if that key lies under prefix,
// else "".
func meantUnder(path, prefix string) string {
	key := Meant(strings.TrimPrefix(path, prefix))
	if key == "" {
		key = Meant(path)
	}
	if prefix != "" && !strings.HasPrefix(key, prefix) {
		return ""
	}
	return key
}

// unknown returns the error for a key that does not exist under prefix.
func unknown(path, prefix string) error {
	if remedy := cmp.Or(Absent(path), Absent(strings.TrimPrefix(path, prefix))); remedy != "" {
		return fmt.Errorf("unknown key %q: %s", clip(path), remedy)
	}
	if best := nearest(path, prefix); best != "" {
		return fmt.Errorf("unknown key %q, did you mean %q?", clip(path), best)
	}
	return fmt.Errorf("unknown key %q: the keys here are %s", clip(path), strings.Join(children(prefix), ", "))
}

// nearest returns the existing key that the user probably meant by path, or "".
// At the top level it also finds keys of groups by their last name, such as lr.
func nearest(path, prefix string) string {
	if len(path) > 64 {
		return ""
	}
	if key := meantUnder(path, prefix); key != "" {
		return key
	}
	var names []string
	meant := map[string]string{} // the first key of each name
	offer := func(name, key string) {
		if meant[name] == "" {
			names, meant[name] = append(names, name), key
		}
	}
	for _, name := range children(prefix) {
		offer(name, prefix+name)
	}
	if prefix == "" {
		for _, k := range keys {
			offer(k.path, k.path)
			offer(leaf(k.path), k.path)
		}
	}
	return meant[text.ClosestWord(strings.TrimPrefix(path, prefix), names)]
}
