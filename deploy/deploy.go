// Package deploy holds templates for GitHub Actions, GitLab and Kubernetes. Its tests validate them
// with actionlint and the Kubernetes API types. It is a separate module, to keep those dependencies
// out of the main one. It is the harness's own; users want the templates, not the package.
package deploy
