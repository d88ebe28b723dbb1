# An image with only simrun. By default it serves the MongoDB model on port 27017:
#   CGO_ENABLED=0 go build -o deploy/simrun ./cmd/simrun && docker build -t fencepost/simrun deploy
FROM scratch
COPY simrun /simrun
ENTRYPOINT ["/simrun"]
CMD ["serve", "--listen", "0.0.0.0:27017"]
