// Changes the manifest in the current directory as the publisher's tool did. The argument has the edits, as JSON.
const fs = require('fs'), path = require('path'), rewrite = JSON.parse(process.argv[1]);
if (rewrite.folder && !fs.existsSync(rewrite.folder)) process.exit(0);
let text = fs.readFileSync('package.json', 'utf8');
for (const [old, now] of rewrite.replaced) text = text.split(old).join(now);
if (rewrite.leftOut.length) {
  const manifest = JSON.parse(text);
  for (const name of rewrite.leftOut) delete manifest[name];
  if (rewrite.folder) manifest.main = manifest.main.replace(rewrite.folder + '/', '').replace('./', '');
  text = JSON.stringify(manifest, null, 2) + '\n';
}
fs.writeFileSync(path.join(rewrite.folder, 'package.json'), text);
