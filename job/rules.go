package job

import (
	"convoy/internal/jobfacts"
)

// rules choose every default of a job, in this order. A rule sees the choices of the rules above it. It may
// replace one, unless that has an origin of a higher precedence. No default replaces a typed key, but a few rules
// fit one to a fact: they make a path absolute, for example, or spell a class as the data set does.
//
// A rule applies only if its facts are known. Parse knows none, so a parsed job has no default of training yet.
// A typed key turns no rule off: it replaces one value, from which the rules may compute others.
var rules = []rule{
	// The user's own images get the model auto, or pinned weights: rules_own_images.go.
	{name: "kind_of_set", reason: "teaching sets have other defaults than your own images", applies: startDependsOnData, needs: jobfacts.NeedSetKind, choose: func(*draft) {}},
	{name: "outdated_start", reason: "the job or its data set is not what it seemed when its file was read", applies: hasOutdatedStart, choose: (*draft).forgetDefaults},
	{name: "own_images", reason: "your own images get a network that is chosen for them", applies: lacksStart, choose: (*draft).chooseStart},

	// The model auto becomes an ordinary one: rules_auto.go.
	{name: "model_of_weights", reason: "the job's own weights decide its network", applies: hasAutoAndWeights, choose: (*draft).leaveModelToWeights},
	{name: "model_from_scratch", reason: "without pretrained weights, auto has only the fast network", applies: hasAutoWithoutWeights, choose: (*draft).leaveModelToEffort},
	{name: "chosen_model", reason: "the model auto has chosen this network for the training images", applies: asksForChoice, needs: jobfacts.NeedChoice, choose: (*draft).takeChoice},

	// Defaults that need no facts: rules_general.go.
	{name: "example_job", reason: "a job without a job file trains a small network on the built-in digits", applies: hasNoFile, choose: (*draft).chooseExample},
	{name: "pinned_weights", reason: "model.pretrained stands for the pinned weights of the model", applies: asksForPretrained, choose: (*draft).choosePinnedWeights},
	{name: "adamw_decay", reason: "AdamW has this weight decay in PyTorch", applies: namesAdamW, choose: (*draft).chooseAdamWDecay},
	{name: "effort_input", reason: "the images are read for the network of this effort", applies: awaitsFastNetwork, choose: (*draft).chooseNetwork},

	// The network and its input follow the weights and the teacher: rules_weights.go.
	{name: "found_weights", reason: "the weights were found there", applies: hasFoundWeights, choose: (*draft).recordWeights},
	{name: "module_network", reason: "the weights are those of a converted PyTorch module", applies: takesModule, choose: (*draft).takeModule},
	{name: "published_input", reason: "the weights were published with this model and input", applies: hasPublishedWeights, choose: (*draft).takePublished},
	{name: "run_input", reason: "the weights were trained with this model and input", applies: followsRun, choose: (*draft).takeRun},
	{name: "teacher", reason: "the teacher needs photos of this size", applies: hasFoundTeacher, choose: (*draft).recordTeacher},

	// How the images are stored and divided: rules_data.go and rules_validation.go.
	{name: "reduced_images", reason: "the images are stored reduced, and must be brought to the input's size", applies: hasReducedImages, choose: (*draft).chooseSquash},
	{name: "whole_images", reason: "a centre crop would hide the edges of the images, and change counts and sizes", applies: mayCutImages, choose: (*draft).showWholeImages},
	{name: "found_images", reason: "the data set was read in this way", applies: readsImages, needs: jobfacts.NeedImages, choose: (*draft).recordImages},
	{name: "original_photos", reason: "predictions read photos from their files, so tests do too", applies: hasPhotos, choose: (*draft).chooseOriginals},
	{name: "selection_validation", reason: "the job makes a choice by its evaluations, and the test split must decide nothing", applies: selectsWithoutValidation, choose: (*draft).chooseValidationForSelection},
	{name: "threshold_validation", reason: "a multi-label model chooses its thresholds on a validation split", applies: hasThresholdsWithoutValidation, choose: (*draft).chooseValidationForThresholds},
	{name: "found_splits", reason: "the examples were divided in this way", applies: dividesImages, needs: jobfacts.NeedSplits, choose: (*draft).recordSplits},

	// Layers that came with the weights are fitted to the data set: rules_head.go.
	{name: "run_head", reason: "the network needs an output for each class", applies: hasRunAndData, choose: (*draft).fitRun},
	{name: "module_head", reason: "the module must fit the images and the classes", applies: hasModuleAndData, choose: (*draft).fitModule},

	// Trials have validated the defaults that can destroy evidence: rules_risks.go.
	{name: "harmful_defaults", reason: "the usual values may harm these images", applies: hasHarmfulTraining, choose: (*draft).avoidHarm},

	// An update keeps the training of the earlier run: rules_update.go.
	{name: "run_training", reason: "the weights were trained with these settings on the same task", applies: updatesRun, choose: (*draft).inheritTraining},
	{name: "run_decision", reason: "the earlier model has a decision threshold with this aim", applies: updatesThreshold, choose: (*draft).inheritDecision},

	// What the defaults of training depend on, besides the data set: rules_inputs.go.
	{name: "known_mirroring", reason: "the job or its weights say whether images may be mirrored", applies: knowsMirroring, choose: (*draft).takeMirroring},
	{name: "tested_mirroring", reason: "the images show whether they may be mirrored", applies: testsMirroring, needs: jobfacts.NeedSymmetry, choose: (*draft).takeSymmetry},
	{name: "reloaded_weights", reason: "the initial values are loaded again", applies: loadsWeights, choose: (*draft).forgetLoaded},
	{name: "class_spelling", reason: "the data set writes its classes in this way", applies: hasData, needs: jobfacts.NeedData, choose: (*draft).spellClasses},
	{name: "module_measures", reason: "a module's learning rates follow from its weights", applies: measuresModule, needs: jobfacts.NeedMeasures, choose: (*draft).takeMeasures},
	{name: "network_size", reason: "Muon's settings follow from the network", applies: hasNetwork, choose: (*draft).takeNetworkSize},
	{name: "plan", reason: "the machines of plan_for are fastest with these settings", applies: wantsPlan, needs: jobfacts.NeedPlan, choose: (*draft).takePlan},

	// Low-rank gradients do not work with the default optimizer: rules_low_rank.go.
	{name: "low_rank_optimizer", reason: "low-rank gradients need AdamW or Muon, and Muon has rates for every network", applies: needsLowRankOptimizer, choose: (*draft).chooseLowRankOptimizer},

	// The job gets the rules of one method of training: rules_method.go.
	{name: "training_method", reason: "weights, effort and optimizer decide which defaults suit the job", applies: hasData, choose: (*draft).chooseMethod},

	// From random weights: rules_scratch.go, rules_effort.go and rules_muon.go.
	{name: "model_defaults", reason: "the model is known to learn with these settings", applies: trainsBy(modelDefaults), choose: (*draft).chooseModelDefaults},
	{name: "fast_network", reason: "the effort chooses the network of a job that names none", applies: getsFastNetwork, choose: (*draft).chooseNetwork},
	{name: "effort_length", reason: "the effort sets the length of the training, which uses Muon", applies: trainsBy(effortFromScratch), choose: (*draft).chooseEffortLength},
	{name: "muon_rates", reason: "batch, rates and schedule follow from the data set and the network", applies: trainsBy(effortFromScratch, muonFromScratch), choose: (*draft).chooseRates},
	{name: "effort_regularisation", reason: "longer trainings need stronger regularisation and augmentation", applies: trainsBy(effortFromScratch), choose: (*draft).chooseRegularisation},
	{name: "balanced_shift", reason: "balanced sampling repeats examples, which the network would memorise", applies: repeatsExamples, choose: (*draft).chooseShift},

	// A converted module that is untrained, or has its script's optimizer: rules_module.go.
	{name: "module_training", reason: "these settings suit a converted PyTorch module", applies: trainsBy(moduleDefaults), choose: (*draft).chooseModuleTraining},

	// From pretrained weights: rules_finetune.go and rules_probe.go.
	{name: "frozen_backbone", reason: "this network's features are good without further training", applies: trainsBy(linearProbe), choose: (*draft).freezeBackbone},
	{name: "transfer", reason: "pretrained weights train for only a few epochs, with small batches, a falling learning rate and few checkpoints", applies: trainsBy(fineTuning, linearProbe), choose: (*draft).chooseTransfer},
	{name: "transfer_augmentation", reason: "augmentation helps when the backbone trains, unless it would change the targets", applies: trainsBy(fineTuning, linearProbe), choose: (*draft).chooseTransferAugment},
	{name: "mirrored_classes", reason: "a flip would turn the images of one class into those of another", applies: flipsByDefault, needs: jobfacts.NeedMirroredClasses, choose: (*draft).keepClassesApart},
	{name: "tuning_optimizer", reason: "fine-tuning uses AdamW with clipping, or with an effort Muon for a ResNet, unless the job has its own optimizer", applies: trainsBy(fineTuning), choose: (*draft).chooseTuningOptimizer},
	{name: "tuning_stages", reason: "the new head trains by itself before any layer of the backbone does, with rates that follow the batch and the input size", applies: trainsBy(fineTuning), choose: (*draft).chooseTuningStages},
	{name: "probe_optimizer", reason: "the head is a logistic regression with an L2 penalty", applies: trainsBy(linearProbe), choose: (*draft).chooseProbeOptimizer},
	{name: "probe_stages", reason: "the head trains until it converges", applies: trainsBy(linearProbe), choose: (*draft).chooseProbeStages},

	// Evaluation and distillation: rules_general.go and rules_validation.go.
	{name: "metric", reason: "this metric suits the targets and the balancing", applies: hasData, choose: (*draft).chooseMetric},
	{name: "no_best_epoch", reason: "only a validation split may choose the best epoch, and the job has none", applies: hasNoValidation, choose: (*draft).chooseNoBest},
	{name: "thresholds", reason: "the validation split can choose a threshold for each class", applies: hasData, choose: (*draft).chooseThresholds},
	{name: "temperature", reason: "students learn best from softened probabilities", applies: hasData, choose: (*draft).chooseTemperature},

	// The job is adjusted to its built network and its loaded weights: rules_network.go and rules_max_steps.go.
	{name: "one_logit", reason: "one output stands for two classes", applies: buildsNetwork, needs: jobfacts.NeedNetwork, choose: (*draft).addLogit},
	{name: noHeadStageRule, reason: "the head is frozen or the network has no backbone", applies: hasNetwork, choose: (*draft).dropHeadStage},
	{name: "max_steps", reason: "a trial takes only that many steps", applies: exceedsMaxSteps, choose: (*draft).cutShort},
	{name: "shared_last_batch", reason: "a tiny last batch would harm batch normalisation", applies: hasNetwork, choose: (*draft).shareLastBatch},
	{name: "weights_normalisation", reason: "the weights expect inputs that are normalised in this way", applies: hasNormalisation, choose: (*draft).takeNormalisation},
	{name: "loaded_weights", reason: "these initial values were loaded", applies: loadsWeights, choose: (*draft).recordLoaded},
}

// noHeadStageRule is also named in the explanation of a job.
const noHeadStageRule = "no_head_stage"
