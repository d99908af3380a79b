package job

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/jobfacts"
)

var colonies = func() Data { d := pets; d.Target, d.Classes = TargetNumbers, 1; return d }()

func TestOnlyTheUserCropsARegression(t *testing.T) {
	for overrides, want := range map[string]string{
		"": "squash 0", "effort=4": "squash 0", "input.fit=pad": "pad 0", "input.fit=crop": "crop 0", "input.crop_pct=0.5": "squash 0.5",
	} {
		f, err := ParseOverrides(strings.Fields("model.pretrained=true " + overrides)...)
		if err != nil {
			t.Fatal(err)
		}
		published := &jobfacts.Published{Model: "resnet18", Input: []string{"input.resize=224", "input.fit=crop", "input.crop_pct=0.95"}}
		readAs := func(d Data) File {
			return withFacts(f, Facts{Published: published, Images: &OpenedSet{Source: f.Data, Data: d}, Data: &d})
		}
		if margin := readAs(pets).Input.CropPct; overrides == "input.fit=crop" && margin != 0.95 {
			t.Errorf("%q: classes get the crop_pct %v, and not the published one", overrides, margin)
		}
		f = readAs(colonies)
		if got := fmt.Sprint(f.Input.Fit, " ", f.Input.CropPct); got != want || f.Augment != (Augment{}) {
			t.Errorf("%q: %s with %+v, want %s", overrides, got, f.Augment, want)
		}
	}
	f, err := resolved("effort: 4", colonies)
	if err != nil || f.Augment != (Augment{}) || f.Evaluation != (Evaluation{}) {
		t.Errorf("from scratch: %+v, %+v, %v", f.Augment, f.Evaluation, err)
	}
}

func TestRegressionRefusesSettingsForClasses(t *testing.T) {
	for setting := range strings.FieldsSeq("positive=a class_weights=balanced sampling=balanced label_smoothing=0.1 teacher=run augment.mixup=1 augment.cutmix=1") {
		key, _, _ := strings.Cut(setting, "=")
		_, unread := ParseOverrides("data.target_column=count", setting)
		_, imported := resolved("", colonies, setting)
		for _, err := range []error{unread, imported} {
			if !strings.Contains(fmt.Sprint(err), key+" does not work with regression data") {
				t.Errorf("%s: %v", setting, err)
			}
		}
	}
}

func TestRecordedJobKeepsItsRuleForThresholds(t *testing.T) {
	for lines, want := range map[string]string{"": ThresholdsSignificant, "record: true": "", "thresholds: best": ""} {
		if f, err := resolved(lines, tagged); err != nil || f.Recipe(tagged).Thresholds != want {
			t.Errorf("%q: %q, %v", lines, f.Thresholds, err)
		}
	}
}

func TestOtherDataKeepsTheTargets(t *testing.T) {
	f, err := resolved("data: {dir: old, labels: old.csv, target_column: [x, size]}", colonies, "data=new")
	if want := (Source{Name: "new", Table: Table{TargetColumn: "x,size"}}); err != nil || f.Data != want {
		t.Errorf("%+v, %v", f.Data, err)
	}
}
