package query

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// kind says how the values of a key are read and compared.
type kind int

const (
	words kind = iota
	tags
	texts // several, one in each line
	phase
	truth
	number   // this kind and the following ones have an order
	single   // float32
	share    // 0 to 1
	quantity // of any magnitude, such as an error in the units of a target
	seconds
	instant // Unix seconds
	age     // the negative of an instant, so that page tokens do not depend on the clock
)

// value is a job's value for a key. The zero value means that it has none.
type value struct {
	Text    string  `json:"t,omitempty"`
	Number  float64 `json:"n,omitempty"`
	Numeric bool    `json:"is,omitempty"`
}

func (v value) missing() bool { return v == value{} }

func textValue(s string) value { return value{Text: s} }

func numeric(n float64, exists bool) value {
	if !exists || math.IsNaN(n) || math.IsInf(n, 0) {
		return value{}
	}
	return value{Number: n, Numeric: true}
}

func fromNanos(n int64) value { return numeric(float64(n)/1e9, n != 0) }

// parsed returns a text that may be a number.
func parsed(s string) value {
	n, err := strconv.ParseFloat(s, 64)
	v := numeric(n, err == nil)
	v.Text = s
	return v
}

func (v value) compare(w value) int {
	if v.Numeric && w.Numeric && math.Abs(v.Number) < 1<<53 { // larger seeds may differ only as text
		return cmp.Compare(v.Number, w.Number)
	}
	return cmp.Or(cmp.Compare(v.Number, w.Number), strings.Compare(v.Text, w.Text))
}

// subject is a job. Keys read its record if they can, because a status takes long to make.
type subject struct {
	*api.JobRecord
	statusOf func(*api.JobRecord) *api.JobStatus
}

func (j subject) status() *api.JobStatus { return j.statusOf(j.JobRecord) }

// test, pooled and best return nil if the job has no such figures.
func (j subject) test() *api.Scores {
	if !j.HasTest {
		return nil
	}
	return &api.Scores{Accuracy: j.TestAccuracy, Measured: j.TestMeasured}
}

func (j subject) pooled() *api.Scores {
	if j.CrossValidation.GetFolds() == 0 {
		return nil
	}
	return (&api.JobStatus{CrossValidation: j.CrossValidation}).Pooled()
}

func (j subject) best() *api.Scores {
	if j.Best == nil {
		return nil
	}
	return j.Best.Deciding()
}

// result returns the figures that stand for a job: those of its test split. Without one, they are those of its folds,
// or else those of its validation split.
func (j subject) result() *api.Scores {
	if s := cmp.Or(j.test(), j.pooled()); s != nil || j.Validation == nil {
		return s
	}
	var recipe struct{ Data job.Data }
	if json.Unmarshal(j.Submit.Recipe, &recipe) != nil || recipe.Data.Test > 0 { // the test is yet to come, or was skipped
		return nil
	}
	return j.Validation
}

// text returns the words by which people know a job. It leaves out the settings that are numbers, true or false,
// and a list of layers, because nearly every job would match those.
func (j subject) text() value {
	all := append([]string{j.Submit.Job, j.Submit.Name, j.Phase.Name(), j.Submit.Owner}, j.Tags...)
	if len(j.Submit.JobFile) > 0 {
		for i, v := range job.SettingsIn(j.Submit.JobFile) {
			isWord := v != "" && !parsed(v).Numeric && !slices.Contains(truth.choices(), v)
			if isWord && job.Settings()[i].Key != "model.layers" {
				all = append(all, v)
			}
		}
	}
	return textValue(strings.Join(all, "\n"))
}

// recordOf returns a record with those fields of a status that keys read.
func recordOf(s *api.JobStatus, number uint64) *api.JobRecord {
	sum, _ := hex.DecodeString(s.Digest) // a damaged digest matches no condition
	return &api.JobRecord{
		Submit: &api.JobSubmit{Job: s.Job, Name: s.Name, Owner: s.Owner, Sweep: s.Sweep, JobFile: []byte(s.JobFile), Recipe: []byte(s.Recipe)},
		Number: number, Phase: s.Phase, Tags: s.Tags, Notes: s.Notes, Committed: s.Step, LastDigest: sum, Best: s.Best, Validation: s.Validation,
		HasTrainLoss: s.HasTrainLoss, TrainLoss: s.TrainLoss, HasTest: s.HasTest, TestLoss: s.TestLoss, TestAccuracy: s.TestAccuracy, TestMeasured: s.TestMeasured,
		CrossValidation: s.CrossValidation, Course: s.Course, SubmittedUnixNanos: s.SubmittedUnixNanos, StartedUnixNanos: s.StartedUnixNanos, EndedUnixNanos: s.EndedUnixNanos,
	}
}

// A Key is a setting or a result of jobs.
type Key struct {
	Name string
	kind kind
	of   func(subject) value
}

const submitted = "submitted"

// Text is the key that searches a job's ID, name, phase, owner, tags and settings. It is too long for a column.
const Text = "text"

// results lists the keys that are not settings.
var results = slices.Concat([]Key{
	{"job", words, func(j subject) value { return textValue(j.Submit.Job) }},
	{"name", words, func(j subject) value { return textValue(j.Submit.Name) }},
	{"owner", words, func(j subject) value { return textValue(j.Submit.Owner) }},
	{"sweep", words, func(j subject) value { return textValue(j.Submit.Sweep) }},
	{"tag", tags, func(j subject) value { return textValue(strings.Join(j.Tags, ",")) }},
	{"notes", words, func(j subject) value { return textValue(j.Notes) }},
	{Text, texts, subject.text},
	{"phase", phase, func(j subject) value { return textValue(j.Phase.Name()) }},
	{"step", number, func(j subject) value { return numeric(float64(j.Committed), true) }},
	{"epoch", number, func(j subject) value { return numeric(float64(j.status().Epoch), true) }},
	{"place", number, func(j subject) value { n := j.status().Place; return numeric(float64(n), n > 0) }},
	{"accuracy", share, func(j subject) value { return accuracyOf(j.result()) }},
	{"test_accuracy", share, func(j subject) value { return accuracyOf(j.test()) }},
	{"pooled_accuracy", share, func(j subject) value { return accuracyOf(j.pooled()) }},
	{"top5", share, func(j subject) value { s := j.status(); return numeric(s.TestTop5, s.HasTestTop5) }},
	{"train_loss", number, func(j subject) value { return numeric(j.TrainLoss, j.HasTrainLoss) }},
	{"epoch_train_loss", number, func(j subject) value { e := j.Course.GetLast(); return numeric(e.GetTrainLoss(), e != nil) }},
	{"test_loss", number, func(j subject) value { return numeric(j.TestLoss, j.HasTest) }},
	{"validation_accuracy", share, func(j subject) value { return accuracyOf(j.Validation) }},
	{"validation_loss", number, func(j subject) value { return lossOf(j.Validation) }},
	{"validation_top5", share, func(j subject) value { s := j.status(); return numeric(s.Validation.GetTop5(), s.HasValidationTop5) }},
	{"best_accuracy", share, func(j subject) value { return accuracyOf(j.best()) }},
	{"best_loss", number, func(j subject) value { return lossOf(j.best()) }},
	{"best.test_accuracy", share, func(j subject) value { return accuracyOf(j.status().BestTest()) }},
	{"best.test_loss", number, func(j subject) value { return lossOf(j.status().BestTest()) }},
	{"best.validation_accuracy", share, func(j subject) value { return accuracyOf(j.Best.GetValidation()) }},
	{"best.validation_loss", number, func(j subject) value { return lossOf(j.Best.GetValidation()) }},
	{"best_epoch", number, func(j subject) value { return numeric(float64(j.Best.GetEpoch()), j.Best != nil) }},
	{"images_per_second", number, func(j subject) value { n := j.status().ImagesPerSecond; return numeric(math.Round(n), n > 0) }},
	{submitted, instant, func(j subject) value { return fromNanos(j.SubmittedUnixNanos) }},
	{"started", instant, func(j subject) value { return fromNanos(j.StartedUnixNanos) }},
	{"ended", instant, func(j subject) value { return fromNanos(j.EndedUnixNanos) }},
	{"age", age, func(j subject) value { return fromNanos(-j.SubmittedUnixNanos) }},
	{"duration", seconds, func(j subject) value {
		return numeric(float64(j.EndedUnixNanos-j.StartedUnixNanos)/1e9, j.StartedUnixNanos != 0 && j.EndedUnixNanos != 0)
	}},
	{"digest", words, func(j subject) value {
		sum, _ := j.StateDigest()
		return textValue(hex.EncodeToString(sum))
	}},
	{"recipe_hash", words, func(j subject) value {
		if len(j.Submit.Recipe) == 0 {
			return value{}
		}
		return textValue(digest.Of(j.Submit.Recipe).String())
	}},
}, metricKeys())

// metricKeys returns the keys of the metrics beyond loss and accuracy, named like those of accuracy.
func metricKeys() (keys []Key) {
	for _, name := range slices.DeleteFunc(target.MetricNames(), measure.Summed) {
		k := quantity
		if target.MetricNamed(name).Share {
			k = share
		}
		keys = append(keys,
			Key{name, k, func(j subject) value { return numeric(j.result().Metric(name)) }},
			Key{"test_" + name, k, func(j subject) value { return numeric(j.test().Metric(name)) }},
			Key{"validation_" + name, k, func(j subject) value { return numeric(j.Validation.Metric(name)) }},
			Key{"pooled_" + name, k, func(j subject) value { return numeric(j.pooled().Metric(name)) }},
			Key{"best_" + name, k, func(j subject) value { return numeric(j.best().Metric(name)) }})
	}
	return keys
}

func accuracyOf(s *api.Scores) value { return numeric(s.Metric(measure.Accuracy)) }

func lossOf(s *api.Scores) value { return numeric(s.GetLoss(), s != nil) }

// aliases has other names of results, mostly those in a status as JSON.
var aliases = func() map[string]string {
	all := map[string]string{"id": "job", "tags": "tag", "test_top5": "top5", "best.epoch": "best_epoch"}
	for _, name := range target.MetricNames() {
		all["val_"+name] = "validation_" + name
	}
	return all
}()

// Lookup returns the key with a name. A setting's last part is enough if no other has it: lr.
// Those of outer do not count, so that lr and momentum mean the optimizer's.
func Lookup(name string) (Key, error) {
	name = strings.ReplaceAll(strings.ToLower(strings.TrimSpace(name)), "-", "_")
	if i := slices.IndexFunc(results, func(k Key) bool { return k.Name == cmp.Or(aliases[name], name) }); i >= 0 {
		return results[i], nil
	}
	var ending []job.Setting
	for _, s := range job.Settings() {
		if s.Key == name || s.Name() == name {
			return settingKey(s), nil
		}
		if strings.HasSuffix(s.Key, "."+name) && !strings.HasPrefix(s.Key, "outer.") {
			ending = append(ending, s)
		}
	}
	if len(ending) == 1 {
		return settingKey(ending[0]), nil
	}
	return Key{}, unknown(name)
}

// Names lists all keys: the results, and then the settings.
func Names() []string {
	names := lists.Map(results, func(k Key) string { return k.Name })
	return append(names, lists.Map(job.Settings(), job.Setting.Name)...)
}

func unknown(name string) error {
	names, near, meant := Names(), "", job.Meant(name)
	for _, s := range job.Settings() {
		if near == "" && strings.HasPrefix(s.Key+".", meant+".") {
			near = s.Name()
		}
	}
	if near = cmp.Or(near, text.ClosestWord(name, names)); near != "" {
		return fmt.Errorf("unknown key %.40q, did you mean %q?", name, near)
	}
	return fmt.Errorf("unknown key %.40q: want a key of the job file, such as optimizer.lr, or one of %s", name, strings.Join(names[:len(results)], ", "))
}

func settingKey(s job.Setting) Key {
	k := Key{Name: s.Name(), of: func(j subject) value {
		if len(j.Submit.JobFile) == 0 {
			return value{}
		}
		return parsed(s.In(j.Submit.JobFile))
	}}
	switch s.Zero.(type) {
	case int, uint64:
		k.kind = number
	case float32:
		k.kind = single
	case bool:
		k.kind = truth
	}
	return k
}

// Show returns a job's value for people, "" if it has none.
func (k Key) Show(s *api.JobStatus) string {
	v := k.of(subject{recordOf(s, 0), func(*api.JobRecord) *api.JobStatus { return s }})
	switch {
	case v.Text != "" || v.missing():
		return v.Text
	case k.kind == share:
		return fmt.Sprintf("%.2f %%", 100*v.Number)
	case k.kind == quantity:
		return fmt.Sprintf("%.4g", v.Number)
	case k.kind == seconds:
		return time.Duration(v.Number * 1e9).Round(time.Second / 10).String()
	case k.kind == instant:
		return time.Unix(int64(v.Number), 0).Format(time.DateTime)
	case k.kind == age:
		return time.Since(time.Unix(int64(-v.Number), 0)).Round(time.Second).String()
	case math.Abs(v.Number) >= 1e12: // no count, but the loss of a job that diverges
		return fmt.Sprintf("%.2e", v.Number)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.4f", v.Number), ".0000")
}

// dependent lists settings that a job has only with some models or optimizers. That a job lacks
// one says nothing new.
var dependent = map[string]bool{"model.layers": true, "optimizer.beta1": true, "optimizer.beta2": true, "optimizer.epsilon": true}

// Differing returns the settings, other than the name, in which jobs differ. Those with the
// most values come first, because they tell the most jobs apart.
func Differing(jobs []*api.JobStatus) (keys []Key) {
	const enough = 16 // values of one setting
	seen := make([][]string, len(job.Settings()))
	for _, j := range jobs {
		for i, v := range job.SettingsIn([]byte(j.JobFile)) {
			if len(seen[i]) < enough && !slices.Contains(seen[i], v) && (v != "" || !dependent[job.Settings()[i].Key]) {
				seen[i] = append(seen[i], v)
			}
		}
	}
	for n := enough; n > 1; n-- {
		for i, s := range job.Settings() {
			if len(seen[i]) == n && s.Key != "name" {
				keys = append(keys, settingKey(s))
			}
		}
	}
	return keys
}
