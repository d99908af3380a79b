package prepare

import (
	"context"
	"slices"

	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/nn"
)

// Opener opens data sets and weights. The zero value is silent and reads only this machine's files.
type Opener struct {
	// Scratch is a folder on the disk where large sets are unpacked; it need not exist yet. The
	// default, the system's folder for temporary files, may be small or in memory.
	Scratch string
	// PhotoCache is as in data.Options.
	PhotoCache string
	// FeatureCache, Threads, Device and DeviceNote serve the trials of the model auto, and are as in auto.Chooser.
	// By default those use all cores.
	FeatureCache string
	Threads      int
	Device       nn.Device
	DeviceNote   func(message string)
	// DirSetting tells users how to name a data set's folder. The default is the job file's key.
	DirSetting string
	// Notify receives the notices of all weights about data, weights and settings. A preparation tells each once.
	Notify func(notice.Notice)
	// Trouble receives what users should see at once, such as why a download waits.
	Trouble func(text string)
	// Progress follows the reading of a set's files. The last call for a set has an empty stage.
	Progress core.ProgressFunc
	// Fetch is called for a published set that is not on this machine. It downloads the set into
	// dir, or declines by returning false.
	Fetch func(ctx context.Context, name, dir string) (bool, error)
	// Cluster calls do with a client. It is used only for names that are not on this machine.
	Cluster func(do func(*client.Client) error) error
	// ClusterData lets a job name a data set that the cluster holds.
	ClusterData bool
	// Offline takes published weights only from the cache.
	Offline bool
	// Backbone lets Network open weights without a classifier, as weights.Source.Backbone does.
	Backbone bool
	// Home is the folder of the run whose job is opened again. The default is that of the job file.
	Home string

	earlier earlierReading // see Like
	origin  origin
	values  job.Values         // of the network that the images are for
	model   *card.Input        // of that network, if it only scores them
	held    *data.Set          // see ForVisitor
	scorers []*scoring.Network // see ScoredBy
	needed  []string           // see needing

	isTrial      bool            // see trialPreparer
	trialWeights *initialWeights // likewise
}

func (o Opener) tell(notices ...notice.Notice) {
	for _, n := range notices {
		if o.Notify != nil && n.Text != "" {
			o.Notify(n)
		}
	}
}

func (o Opener) trouble(text string) {
	if o.Trouble != nil {
		o.Trouble(text)
	}
}

// ReadJobFile reads a job file from disk and applies overrides.
func ReadJobFile(path string, overrides []string) (job.File, error) {
	source, err := job.ReadSource(path)
	if err != nil {
		return job.File{}, failure.Usagef("job file: %w: name a YAML file such as examples/lenet.yaml", err)
	}
	f, err := job.Parse(source, path, overrides...)
	return f, failure.Usage(err)
}

// ReadSweepFile reads a sweep's file from disk and applies overrides.
func ReadSweepFile(path string, overrides []string) (job.Sweep, error) {
	source, err := job.ReadSource(path)
	if err != nil {
		return job.Sweep{}, failure.Usagef("sweep file: %w: name a YAML file such as examples/sweep.yaml", err)
	}
	s, err := job.ParseSweep(source, path, overrides...)
	return s, failure.Usage(err)
}

// Caches reports whether the opener keeps the results of a stage, so that a second preparation of the job skips its work.
// A trial of pretrained weights reports only the computation of their features as progress.
func (o Opener) Caches(stage core.Stage) bool {
	isProbe := slices.ContainsFunc(FetchableModels(), func(model string) bool { return stage == core.StageTry(model) })
	return stage == core.StageDownload || isProbe && o.FeatureCache != "" || stage == core.StageDecode && o.PhotoCache != ""
}
