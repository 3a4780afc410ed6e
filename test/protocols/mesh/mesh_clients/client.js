// For each line of input, makes one call to the target and prints the response or the error's code.
const grpc = require("@grpc/grpc-js");
require("@grpc/grpc-js-xds").register();

const client = new grpc.Client(process.argv[2], grpc.credentials.createInsecure());
require("readline").createInterface({ input: process.stdin }).on("line", () => {
  client.makeUnaryRequest("/test.Who/Name", Buffer.from, String, "", (error, name) => console.log(error ? grpc.status[error.code] : name));
});
