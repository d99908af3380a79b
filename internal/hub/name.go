package hub

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

const word = `\w(?:[\w.-]{0,94}\w)?`

// namePattern matches ORG/NAME[@REVISION]. No part of it can lead out of the cache.
var namePattern = regexp.MustCompile(`^(` + word + `/` + word + `)(?:@(` + word + `(?:/` + word + `){0,3}))?$`)

// fileEndings end the names of files that people may take for weights.
var fileEndings = append([]string{".tar", ".gz", ".zip", ".onnx", ".h5", ".keras", ".npz", ".pkl", ".params", ".json", ".yaml"}, weightEndings...)

// IsName reports whether name has the form ORG/NAME[@REVISION]. Without a revision, it must not end
// in a file extension.
func IsName(name string) bool {
	parts := namePattern.FindStringSubmatch(name)
	return parts != nil && !strings.Contains(name, "--") && !strings.Contains(name, "..") &&
		(parts[2] != "" || !slices.Contains(fileEndings, strings.ToLower(path.Ext(name))))
}

// addressPattern matches timm's hf-hub:ORG/NAME, hf://ORG/NAME, and the URL of a model's page, of a
// revision or of its usual files.
var addressPattern = regexp.MustCompile(`^(?:hf[-_]hub:|hf://(?:models/)?|(?:https?://)?(?:www\.)?(?:huggingface|hf)\.co/)([^/@?#]+/[^/@?#]+)` +
	`(?:(?:@|/tree/|/commit/)([^?#]+?)|/(?:blob|resolve)/([^?#]+)/(?:model\.safetensors|pytorch_model\.bin|config\.json))?/?(?:[?#].*)?$`)

// NameIn turns the address of a model into ORG/NAME@REVISION. It returns other text unchanged.
func NameIn(address string) string {
	parts := addressPattern.FindStringSubmatch(address)
	if parts == nil {
		return address
	}
	if name := parts[1] + "@" + strings.ReplaceAll(cmp.Or(parts[2], parts[3], mainBranch), "%2F", "/"); IsName(name) {
		return name
	}
	return address
}
