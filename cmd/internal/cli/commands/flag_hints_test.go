package commands

import "testing"

func TestFlagsOfOtherCommandsGetTheRightOne(t *testing.T) {
	t.Chdir(t.TempDir())
	const ofEval = "--confusion, --mistakes-picture, --plot or --roc"
	for typed, want := range map[string]string{
		"train -o runs/x":                      "name a path with --out",
		"train --input 3x64x64":                "did you mean --resize?",
		"model summary lenet --resize 64":      "did you mean --input?",
		"model summary lenet --imgsz 64":       "did you mean --input?",
		"model eval run -o x.png":              "name a picture with " + ofEval,
		"model eval run --picture x.png":       "did you mean " + ofEval + "?",
		"model eval run --confusoin x.png":     "did you mean --confusion?",
		"model eval run --out answers.csv":     "unknown flag: --out;",
		"model compare a b --plot x":           "did you mean --picture?",
		"model compare a b -o x.png":           "name a picture with --picture",
		"job plot run --picture x.png":         "did you mean --out?",
		"model explain run a.png --save=x.PNG": "did you mean --out?",
		"bench cores --out x.svg":              "did you mean --plot?",
	} {
		says(t, 2, typed, want)
	}
}
