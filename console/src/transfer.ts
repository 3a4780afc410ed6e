// Downloads and uploads of objects, in parts that each fit in one request.
import { ApiError, api, request, url } from "./api";

const PART_BYTES = 8 << 20;
const PARTS_MAX = 10_000;
const timeout = 600_000;

type Progress = (done: number, total: number) => void;

/** For a request that is safe to repeat, so that one failure does not end a long transfer. */
async function retried<T>(attempt: () => Promise<T>): Promise<T> {
  for (let delay = 500; ; delay *= 2) {
    try {
      return await attempt();
    } catch (error) {
      if (delay > 4000 || (error instanceof ApiError && error.status >= 400 && error.status < 500)) throw error;
      await new Promise((resolve) => setTimeout(resolve, delay));
    }
  }
}

export async function download(bucket: string, key: string, progress: Progress): Promise<void> {
  const parts: Blob[] = [];
  let [offset, size, version] = [0, Infinity, ""];
  while (offset < size) {
    const part = await retried(async () => {
      const response = await request(url`/buckets/${bucket}/object?key=${key}&offset=${offset}` + version, { timeout });
      size = Number(response.headers.get("Coterie-Object-Size") ?? NaN);
      version = url`&version=${response.headers.get("Coterie-Object-Version") ?? ""}`;
      return response.blob();
    });
    if (Number.isNaN(size)) throw new Error("A proxy has removed the header Coterie-Object-Size.");
    parts.push(part);
    progress((offset += part.size), size);
  }
  // The URL of a blob has the console's origin, so the type must be one that no browser renders.
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = key.split("/").at(-1) || "object";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Throws an ApiError with the status 412 if the object exists, unless `replace` is set. */
export async function upload(bucket: string, key: string, file: File, replace: boolean, progress: Progress): Promise<void> {
  const query = url`?key=${key}&type=${file.type}&replace=${Number(replace)}`;
  if (file.size > PART_BYTES * PARTS_MAX) throw new Error("The console uploads files of up to 78 GiB. Use an S3 client.");
  progress(0, file.size);
  if (file.size <= PART_BYTES) return api(url`/buckets/${bucket}/object` + query, { body: file, timeout });
  const { upload: id } = await api<{ upload: string }>(url`/buckets/${bucket}/uploads` + query, { body: "" });
  const path = url`/buckets/${bucket}/uploads/${id}`;
  try {
    const etags: string[] = [];
    for (let offset = 0; offset < file.size; offset += PART_BYTES) {
      progress(offset, file.size);
      const body = file.slice(offset, offset + PART_BYTES);
      etags.push((await retried(() => api<{ etag: string }>(`${path}${query}&part=${etags.length + 1}`, { body, timeout }))).etag);
    }
    await retried(() => api(`${path}/complete${query}`, { body: etags.join("\n") }));
  } catch (error) {
    await api(path + query, { method: "DELETE" }).catch(() => {});
    throw error;
  }
}
