//go:build long

package projects

import (
	"encoding/json"
	"path"

	"convoy/internal/system/platform"
)

// script gives convoy.train the files and labels of photos.json, and its own flags as keywords.
const script = `import json, sys, convoy
flags = sys.argv[1:]
keywords = {flag[2:].replace("-", "_"): value for flag, value in zip(flags[::2], flags[1::2])}
if "set" in keywords:
    key, value = keywords["set"].split("=")
    keywords["set"] = {key: json.loads(value)}
with open("photos.json") as photos:
    convoy.train(data=tuple(json.load(photos)), **keywords)
`

// pythonTrain returns the beginning of a command that trains on the set from Python. The user's
// list has the labels as they were given, without corrections.
func (p *project) pythonTrain() string {
	var files, labels []string
	for _, file := range sortedKeys(p.set.photos) {
		files, labels = append(files, path.Join(p.set.dir, file)), append(labels, p.set.photos[file].given)
	}
	photos, err := json.Marshal([][]string{files, labels})
	p.must(err)
	p.write("photos.json", photos)
	p.write("train.py", []byte(script))
	return platform.Command("env", "PYTHONPATH="+p.pythonPackage, "CONVOY_BIN="+p.programs, "python3", "-B", "train.py")
}
