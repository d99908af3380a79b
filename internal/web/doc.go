// Package web is the web UI. It shows jobs and the runs in folders in a browser, live or as one
// file. It reads and changes a cluster only through a client, so roles and the audit log apply as
// they do to commands. Besides temporary files, it writes only the table of corrections of a local run.
//
// A view is a function that collects data, and a file of templates that render its parts. An open
// page's stream repeats both, and sends the parts that have changed. Views get their data from
// memos, so the load on a cluster does not grow with the number of people who watch a job.
//
// # Results
//
// A report and the page of a finished job begin with a result (result.go): the figures and the main plot of one split.
// An examination (examination.go) scores that split, and package evaluate derives its rates and intervals. Until an
// examination exists, or if it is only a sample, the figures are those that the job has recorded. model_facts.go adds
// the model's cautions and its threshold.
//
// # The form
//
// form.go offers what a visitor can submit, and submit.go passes the text to prepare.Opener.Form. assets/form.js
// posts it without leaving the page, and keeps a draft in the browser.
//
// # Failover
//
// Each update names the other coordinators. If the stream breaks, assets/failover.js asks them through a web worker
// (probe.go), and moves to one that accepts the link. It stops if the link is refused.
//
// # Files
//
// files.go writes a job's model, its exports and its report with the code of the commands, and files_serve.go sends them.
//
// # Access control
//
// The web UI has no sessions and no permissions of its own. A link carries a token that a person's
// key has signed (keys.Pass), so it works at every coordinator, also after a failover. The
// coordinator calls the cluster in that person's name. The price is a long link that can be revoked
// only together with its key.
//
// # Corrections
//
// A cluster's page never writes corrections, because a job file could name any folder. review.go
// says who may correct a label, correct.go writes a row, undo.go remembers the earlier ones, and assets/review.js is the dialog.
package web
