package inferhttp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"convoy/infer"
	"convoy/internal/formats/classnames"
	"convoy/internal/text"
)

// question has the parameters of a request. Their names are those of Hugging Face's task
// image-classification.
type question struct {
	top      int    // top_k; 0 if it is not given
	function string // function_to_apply, or ""
	class    string // to explain, or ""
	index    int    // of the class to explain, or Best
}

var parameters = []string{"top_k", "function_to_apply", "class", "index"}

// questionOf reads the parameters in a request's URL.
func questionOf(r *http.Request) (question, error) {
	q, query := question{index: infer.Best}, r.URL.Query()
	for _, name := range parameters {
		if query.Has(name) {
			if err := q.set(name, query.Get(name)); err != nil {
				return q, err
			}
		}
	}
	return q, nil
}

// set ignores unknown names, as Hugging Face's servers do.
func (q *question) set(name, value string) error {
	n, err := strconv.Atoi(value)
	ok, want := true, ""
	switch name {
	case "top_k":
		q.top, ok, want = n, err == nil && n > 0, "a whole number above 0"
	case "class":
		q.class, ok, want = value, value != "", "the name of a class"
	case "index":
		q.index, ok, want = n, err == nil && n >= 0, "the index of a class, from 0"
	case "function_to_apply":
		q.function, ok, want = value, slices.Contains([]string{"softmax", "sigmoid", "none"}, value), "softmax, sigmoid or none"
	}
	if !ok {
		return refuse(http.StatusBadRequest, "%s %.40q: want %s", name, value, want)
	}
	return nil
}

// suits refuses the parameters that need classes, if the model has none.
func (q question) suits(classes []string) error {
	if asked := cmp.Or(text.If(q.top > 0, "top_k"), text.If(q.function != "", "function_to_apply")); asked != "" && len(classes) == 0 {
		return refuse(http.StatusBadRequest, "%s does not work with a regression model: its answers are numbers, so leave it out", asked)
	}
	return nil
}

// explained returns the index of the class to explain, or Best.
func (q question) explained(classes []string) (int, error) {
	switch {
	case q.index >= len(classes):
		return 0, refuse(http.StatusBadRequest, "index %d: want 0 to %d", q.index, len(classes)-1)
	case q.class == "":
		return q.index, nil
	case q.index != infer.Best:
		return 0, refuse(http.StatusBadRequest, "class and index both choose a class: leave out one")
	}
	class, err := classnames.List{Names: classes}.Find(q.class)
	if err != nil {
		return 0, refuse(http.StatusBadRequest, "class %v", err)
	}
	return class, nil
}

const howToSend = "send an image as the body (`curl --data-binary @FILE`) or as a form's file (`curl -F file=@FILE`)"

// unpack returns the image's file in a body, and takes the parameters beside it. The file lies in
// scratch. Only a form is known by its content type: curl and others name wrong ones.
func (q *question) unpack(contentType string, body io.Reader, scratch *bytes.Buffer) (file []byte, err error) {
	if kind, with, _ := mime.ParseMediaType(contentType); kind == "multipart/form-data" {
		err = q.unpackForm(multipart.NewReader(body, with["boundary"]), scratch)
	} else {
		_, err = scratch.ReadFrom(body)
		if bytes.HasPrefix(bytes.TrimSpace(scratch.Bytes()), []byte("{")) { // no image begins so
			err = q.unpackJSON(scratch)
		}
	}
	if err == nil && scratch.Len() == 0 {
		err = refuse(http.StatusBadRequest, "the request has no image: %s", howToSend)
	}
	return scratch.Bytes(), err
}

// unpackForm takes the form's only file, whatever its field is called.
func (q *question) unpackForm(form *multipart.Reader, file *bytes.Buffer) error {
	const maxFields, maxValue = 64, 1024
	for range maxFields {
		part, err := form.NextPart()
		var value []byte
		switch {
		case err == io.EOF: // that of a form which breaks off is wrapped
			return nil
		case err != nil:
		case part.FileName() == "":
			value, err = io.ReadAll(io.LimitReader(part, maxValue))
		case file.Len() > 0:
			return refuse(http.StatusBadRequest, "the form has several files: send one request for each")
		default:
			_, err = file.ReadFrom(part)
		}
		if err != nil {
			return refuse(http.StatusBadRequest, "the form is malformed (%.100v): %s", err, howToSend)
		}
		if len(value) > 0 { // browsers also send the fields that are left empty
			if err := q.set(part.FormName(), string(value)); err != nil {
				return err
			}
		}
	}
	return refuse(http.StatusBadRequest, "the form has %d fields or more: %s", maxFields, howToSend)
}

// unpackJSON replaces {"inputs": BASE64, "parameters": {…}} by the file.
func (q *question) unpackJSON(body *bytes.Buffer) error {
	const want = `want {"inputs": "the image's file in base64"}`
	var request struct {
		Inputs     string
		Parameters struct {
			Top      json.Number `json:"top_k"`
			Function string      `json:"function_to_apply"`
		}
	}
	if err := json.Unmarshal(body.Bytes(), &request); err != nil {
		return refuse(http.StatusBadRequest, "the JSON is malformed (%.100v): %s", err, want)
	}
	for _, p := range [][2]string{{"top_k", request.Parameters.Top.String()}, {"function_to_apply", request.Parameters.Function}} {
		if p[1] != "" {
			if err := q.set(p[0], p[1]); err != nil {
				return err
			}
		}
	}
	text := request.Inputs
	if strings.HasPrefix(text, "data:") {
		_, text, _ = strings.Cut(text, ";base64,")
	}
	body.Reset()
	if _, err := body.ReadFrom(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text))); err != nil {
		return refuse(http.StatusBadRequest, "inputs is not base64, and the server opens neither URLs nor paths: %s", want)
	}
	return nil
}
