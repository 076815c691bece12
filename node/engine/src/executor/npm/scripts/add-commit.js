// Adds a commit to the end of a manifest, as tools do that publish from a workspace.
const fs = require('fs'), [file, commit] = process.argv.slice(1);
const text = fs.readFileSync(file, 'utf8'), end = text.lastIndexOf('}');
const indent = (/^([ \t]+)"/m.exec(text) || ['', '  '])[1];
fs.writeFileSync(file, text.slice(0, end).replace(/\s+$/, '') + ',\n' + indent + '"gitHead": ' + JSON.stringify(commit) + '\n}\n');
