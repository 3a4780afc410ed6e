module s3load

go 1.27.0
